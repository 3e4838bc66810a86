// DOWNPOUR (Dean, Corrado, Monga, Chen, Devin, Le, Mao, Ranzato, Senior, Tucker, Yang, Ng: "Large scale
// distributed deep networks", NeurIPS 2012): a worker fetches the model, makes client.local_steps plain
// steps, and pushes the sum of the -lr g that it made them with; the server adds it on arrival. (n_fetch =
// n_push = client.local_steps.) What travels are the steps themselves, not a difference of weights, so that
// one worker with one local step is sequential SGD, bit for bit.
#include "client/trainers/local_work.h"
#include "client/trainers/methods.h"
#include "core/vectors.h"

namespace gossamer {
namespace {

class DownpourTrainer final : public LocalTrainer {
 public:
  DownpourTrainer(const Options& options, std::unique_ptr<Model> model) : work_(options, std::move(model)) {}

  Update train(std::span<const float> global, const TrainTask& task) override {
    const auto guard = work_.begin_at(global, task);
    const float lr = work_.rate();
    Update update{{{}, FloatBuffer(global.size(), 0.0F)}};
    const std::size_t trained = work_.model().layout()->parameter_count();
    const std::span<float> steps = std::span(update.values).first(trained);
    const Floats sum = work_.workspace().place_to_change(steps);
    for (std::int64_t left = work_.steps(); left > 0; --left) {
      work_.gradient_step([&](Floats w, ConstFloats gradient, std::size_t offset) {
        add_scaled(sum.subspan(offset, w.size()), -lr, gradient);
        add_scaled(w, -lr, gradient);
      });
    }
    work_.workspace().fetch(sum, steps);
    // Batch-norm statistics have no gradient: they travel as differences.
    subtract(work_.end().subspan(trained), global.subspan(trained),
             std::span<float>(update.values).subspan(trained));
    update.info = work_.info();
    return update;
  }

 private:
  LocalWork work_;
};

}  // namespace

std::unique_ptr<LocalTrainer> make_gradient_trainer(const Options& options, std::unique_ptr<Model> model) {
  Options plain = options;
  for (const char* key : {"client.optimizer", "client.momentum", "client.nesterov", "client.weight_decay",
                          "client.lr_schedule", "client.warmup_rounds"})
    plain.unset(key);
  plain.set("client.lr", "1");
  return std::make_unique<DownpourTrainer>(plain, std::move(model));
}

std::unique_ptr<Algorithm> make_downpour(const Options&) { return make_algorithm<DownpourTrainer>("downpour"); }
std::unique_ptr<Algorithm> make_dc_asgd(const Options&) { return make_algorithm<DownpourTrainer>("dc_asgd"); }

}  // namespace gossamer
