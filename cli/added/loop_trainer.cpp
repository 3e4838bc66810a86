// A loop of add_loop() as the trainer of an algorithm.
#include <c10/util/ScopeExit.h>
#include <torch/torch.h>

#include <atomic>
#include <mutex>
#include <thread>

#include "cli/added/app_settings.h"
#include "cli/added/module_model.h"
#include "cli/added/tensor_bytes.h"
#include "cli/added/thread_generator.h"
#include "cli/added/torch.h"
#include "client/descriptions.h"
#include "client/state/loop_state.h"
#include "client/trainers/batches/batch_room.h"
#include "client/trainers/trainer.h"
#include "core/logging.h"
#include "core/metrics/metric_reductions.h"
#include "core/optimizers/learning_rate.h"
#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"
#include "core/settings/strategy_rules.h"
#include "core/system/launcher.h"
#include "datasets/on_demand/passes.h"
#include "privacy/privacy_plan.h"

namespace gossamer {

class LoopTrainer final : public LocalTrainer {
 public:
  LoopTrainer(const Options& options, std::unique_ptr<Model> model, detail::AnyLoop loop)
      : options_(options),
        keeps_state_(rules_of_algorithm(options).traits.client_state),
        rates_(options),
        owned_(std::move(model)),
        model_(dynamic_cast<ModuleModel&>(*owned_)),
        loop_(std::move(loop)) {
    if (privacy_plan(options).placement == Placement::example)
      throw std::logic_error("an added loop adds no noise to its steps");
    // Only the trainer's thread may check for cancellation. If a data loader's workers read the batches, this
    // hook makes the check during backward().
    for (const at::Tensor& parameter : model_.parameters()) {
      parameter.register_hook([this](const at::Tensor&) {
        if (worker_has_read_.exchange(false)) stop_if_called_off();
      });
    }
  }

  Update train(std::span<const float> global, const TrainTask& task) override {
    if (at::get_num_threads() != 1) at::set_num_threads(1);
    Update update;
    update.info.client = task.client;
    update.info.round = task.round;
    update.info.weight = static_cast<double>(task.examples->size());
    update.values.assign(global.size(), 0.0F);
    if (task.examples->size() == 0) return update;

    // Restore the model even after a failure: the loop may have left gradients, or moved the module.
    const auto restore = c10::make_scope_exit([this] {
      model_.return_to_values();
      called_off_ = {};
    });
    called_off_ = task.called_off;
    std::ranges::copy(global, model_.values().begin());
    for (std::size_t i = 0; i < model_.tensors().size(); ++i)
      model_.tensors()[i].requires_grad_(i < model_.parameters().size());
    model_.reset_local_state();
    model_.set_training(true);
    const ThreadGenerator generator(
        Rng(options_.integer("run.seed"), Purpose::dropout, task.stream_key(), task.round).bits64());
    batches_ = 0;
    Work work = make_work(task, update.info.samples);
    TensorMap state;
    if (keeps_state_) {
      state = from_bytes("a client's state", loop_state(*task.state));
      work.state_ = &state;
    }
    try {
      update.info.train_loss = loop_(model_.module(), work);
    } catch (const torch::data::WorkerException& error) {
      std::rethrow_exception(error.original_exception);
    }
    write_model_delta(global, update.values);
    if (work.samples > 0) update.info.samples = work.samples;
    if (keeps_state_) set_loop_state(*task.state, to_bytes(state));
    warn_of_ignored_steps(work);
    if (!is_private_run(options_))
      set_named_metrics(update.info.notes, to_named_metrics(work.metrics, update.info.weight));
    // A strategy reads its settings later, and checks them then.
    if ((task.client == 0 || !find_launch()) && !is_added(options_, kStrategyKey))
      warn_of_unread_settings(options_);
    return update;
  }

 private:
  void stop_if_called_off() const {
    if (called_off_ && called_off_()) throw WorkCalledOff();
  }

  NamedMetrics to_named_metrics(const MetricValues& metrics, double examples) const {
    const MetricReductions reductions(options_);
    NamedMetrics all;
    for (const auto& [name, value] : metrics) {
      const double weight = reductions.of(name) == Reduction::mean ? examples : 1;
      all[name] = {value * weight, weight};
    }
    return all;
  }

  Work make_work(const TrainTask& task, std::int64_t& samples) {
    const auto examples = static_cast<std::size_t>(task.examples->size());
    // A data loader's workers call this from their own threads.
    const auto read = [&, examples, trainer = std::this_thread::get_id()](at::ArrayRef<std::size_t> rows) {
      if (trainer == std::this_thread::get_id()) {
        stop_if_called_off();
      } else {
        worker_has_read_ = true;
      }
      TORCH_CHECK(!rows.empty() && std::ranges::max(rows) < examples, "get_batch() expects indices below ",
                  examples);
      const std::scoped_lock lock(reading_);
      samples += std::ssize(rows);
      ++batches_;
      room_.allocate(task.examples->shape(), std::ssize(rows));
      room_.gather(*task.examples, std::vector<std::int64_t>(rows.begin(), rows.end()));
      return model_.batch_of(room_.features(), room_.labels());
    };
    const auto read_pair = [read](at::ArrayRef<std::size_t> rows) {
      const ExampleBatch batch = read(rows);
      TORCH_CHECK(batch.inputs.size() == 1 && batch.targets.size() <= 1,
                  "an example has several inputs or targets; make the loader from work.batches()");
      return torch::data::Example<>(batch.inputs[0], batch.targets.empty() ? at::Tensor() : batch.targets[0]);
    };
    Work work(options_, examples, read_pair, read);
    work.client = task.client;
    work.round = task.round;
    work.lr = rates_.at(task.round_of_schedules());
    work.batch_size = options_.integer("client.batch_size");
    if (work.batch_size == 0) work.batch_size = examples;
    work.epochs = options_.integer("client.local_epochs");
    work.steps = options_.integer("client.local_steps");
    if (work.steps == 0) work.steps = batches_in_epochs(work);
    work.settings = from_bytes("the server's settings", task.settings);
    work.read_labels_ = [&] { return classes_of(*task.examples); };
    return work;
  }

  static std::int64_t batches_in_epochs(const Work& work) {
    return work.epochs * static_cast<std::int64_t>((work.examples_ + work.batch_size - 1) / work.batch_size);
  }

  static at::Tensor classes_of(const ExampleSet& examples) {
    const ExampleShape& shape = examples.shape();
    if (shape.has_numbers() || shape.kind == FeatureKind::tokens)
      throw ConfigError("work.labels(): the examples have no classes");
    std::vector<std::int64_t> labels, extents = shape.label_extents;
    for_each_label(examples, [&](std::int64_t label) { labels.push_back(label); });
    extents.insert(extents.begin(), examples.size());
    return at::tensor(labels).view(extents);
  }

  void warn_of_ignored_steps(const Work& work) const {
    static std::atomic_flag has_warned;
    if (batches_ != work.steps && batches_ == batches_in_epochs(work) && !has_warned.test_and_set())
      log_warning("client.local_steps = " + options_.raw("client.local_steps") +
                  ": has no effect, since the loop trains for whole epochs; let it make work.steps steps");
  }

  void write_model_delta(std::span<const float> global, std::span<float> change) const {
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
  bool keeps_state_;
  LearningRate rates_;
  std::unique_ptr<Model> owned_;
  ModuleModel& model_;
  detail::AnyLoop loop_;
  std::function<bool()> called_off_;  // tells whether the current task is cancelled
  std::atomic<bool> worker_has_read_ = false;
  std::mutex reading_;
  std::int64_t batches_ = 0;  // read in the current task
  BatchRoom room_;
};

namespace {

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

TensorMap& Work::state() const {
  if (state_ == nullptr)
    throw ConfigError("algorithm.name = " + options.text("algorithm.name") +
                      ": the loop uses work.state(); pass {.keeps_state = true} to add_loop()");
  return *state_;
}

void detail::register_loop(const std::string& name, const AnyLoop& loop, bool keeps_state) {
  const auto factory = [loop](const Options&) { return std::make_unique<LoopAlgorithm>(loop); };
  add_method("algorithm.name", {.info = {name, "fedavg with a loop of this executable", "", {}},
                                .make = Registry<Algorithm>::Factory(factory),
                                .keeps_state = keeps_state});
}

}  // namespace gossamer
