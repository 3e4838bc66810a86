// A loop of add_loop() as the trainer of an algorithm.
#include <torch/torch.h>

#include <mutex>
#include <thread>

#include "cli/added/module_model.h"
#include "cli/added/thread_generator.h"
#include "cli/added/torch.h"
#include "client/trainers/batch_room.h"
#include "client/trainers/learning_rate.h"
#include "client/trainers/trainer.h"
#include "core/settings/added_methods.h"
#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

class LoopTrainer final : public LocalTrainer {
 public:
  LoopTrainer(const Options& options, std::unique_ptr<Model> model, detail::AnyLoop loop)
      : options_(options),
        rates_(options),
        owned_(std::move(model)),
        model_(dynamic_cast<ModuleModel&>(*owned_)),
        loop_(std::move(loop)) {
    if (privacy_plan(options).placement == Placement::example)
      throw std::logic_error("an added loop adds no noise to its steps");
  }

  Update train(std::span<const float> global, const TrainTask& task) override {
    if (at::get_num_threads() != 1) at::set_num_threads(1);
    Update update;
    update.info.client = task.client;
    update.info.round = task.round;
    update.info.weight = static_cast<double>(task.examples->size());
    update.values.assign(global.size(), 0.0F);
    if (task.examples->size() == 0) return update;

    // Also after a failure: the loop may have left gradients, or moved the module.
    const std::shared_ptr<void> restore(nullptr, [this](void*) { model_.return_to_values(); });
    std::ranges::copy(global, model_.values().begin());
    for (std::size_t i = 0; i < model_.tensors().size(); ++i)
      model_.tensors()[i].requires_grad_(i < model_.parameters().size());
    model_.reset_local_state();
    model_.set_training(true);
    const ThreadGenerator generator(
        Rng(options_.integer("run.seed"), Purpose::dropout, task.stream_key(), task.round).bits64());
    Work work = work_for(task, update.info.samples);
    try {
      update.info.train_loss = loop_(model_.module(), work);
    } catch (const torch::data::WorkerException& error) {
      std::rethrow_exception(error.original_exception);
    }
    write_change(global, update.values);
    return update;
  }

 private:
  Work work_for(const TrainTask& task, std::int64_t& samples) {
    const auto examples = static_cast<std::size_t>(task.examples->size());
    // A loader's workers call it from their threads.
    const auto read = [&, examples, trainer = std::this_thread::get_id()](at::ArrayRef<std::size_t> rows) {
      if (trainer == std::this_thread::get_id() && task.called_off && task.called_off())
        throw WorkCalledOff();
      TORCH_CHECK(!rows.empty() && std::ranges::max(rows) < examples, "get_batch() expects indices below ",
                  examples);
      const std::scoped_lock lock(reading_);
      samples += std::ssize(rows);
      room_.allocate(task.examples->shape(), std::ssize(rows));
      room_.gather(*task.examples, std::vector<std::int64_t>(rows.begin(), rows.end()));
      return torch::data::Example<>(model_.input_of(room_.features()), model_.target_of(room_.labels()));
    };
    Work work(options_, examples, read);
    work.client = task.client;
    work.round = task.round;
    work.lr = rates_.at(task.round_of_schedules());
    work.batch_size = options_.integer("client.batch_size");
    if (work.batch_size == 0) work.batch_size = examples;
    work.epochs = options_.integer("client.local_epochs");
    return work;
  }

  void write_change(std::span<const float> global, std::span<float> change) const {
    for (std::size_t i = 0; i < model_.tensors().size(); ++i) {
      const TensorSpec& spec = model_.layout()->tensors()[i];
      const at::Tensor now =
          model_.tensors()[i].detach().to(at::kCPU, at::kFloat).reshape(spec.shape).contiguous();
      const std::span<const float> after(now.data_ptr<float>(), spec.size);
      const std::span<const float> before = global.subspan(spec.offset, spec.size);
      if (spec.role == TensorRole::frozen) {
        TORCH_CHECK(std::ranges::equal(after, before), "the loop has changed ", spec.name,
                    ", which is not sent, since a new module has it frozen");
      } else {
        std::ranges::transform(after, before, change.data() + spec.offset, std::minus());
      }
    }
  }

  Options options_;
  LearningRate rates_;
  std::unique_ptr<Model> owned_;
  ModuleModel& model_;
  detail::AnyLoop loop_;
  std::mutex reading_;
  BatchRoom room_;
};

class LoopAlgorithm final : public Algorithm {
 public:
  explicit LoopAlgorithm(detail::AnyLoop loop) : loop_(std::move(loop)) {}
  std::unique_ptr<LocalTrainer> make_trainer(const Options& options,
                                             std::unique_ptr<Model> model) const override {
    return std::make_unique<LoopTrainer>(options, std::move(model), loop_);
  }

 private:
  detail::AnyLoop loop_;
};

}  // namespace

void detail::add_steps(const std::string& name, const AnyLoop& loop) {
  const auto factory = [loop](const Options&) { return std::make_unique<LoopAlgorithm>(loop); };
  add_method("algorithm.name", {{name, "fedavg with a loop of this executable", "", {}},
                                Registry<Algorithm>::Factory(factory)});
}

}  // namespace gossamer
