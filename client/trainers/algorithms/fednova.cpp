// Wang, Liu, Liang, Joshi, Poor: "Tackling the objective inconsistency problem in heterogeneous federated
// optimization", NeurIPS 2020. Clients that make more steps do not pull the model towards their own optimum:
// each update counts divided by its number of steps (with momentum, by the sum of its gradients'
// coefficients). The server multiplies by an effective number of steps: their mean, weighted by examples
// (server/terms/effective_steps.cpp). If updates do not report their steps, that is the harmonic mean.
#include "client/trainers/local_work.h"
#include "client/trainers/methods.h"
#include "client/trainers/partial_work.h"
#include "core/notes/step_report.h"

namespace gossamer {
namespace {

class FedNovaTrainer final : public LocalTrainer {
 public:
  FedNovaTrainer(const Options& options, std::unique_ptr<Model> model)
      : work_(options, std::move(model)),
        partial_(options),
        momentum_(options.real("client.momentum")),
        nesterov_(options.flag("client.nesterov")),
        reports_steps_(options.text("algorithm.fednova.effective_steps") == "mean") {}

  Update train(std::span<const float> global, const TrainTask& task) override {
    const auto guard = work_.begin_at(global, task);
    const std::int64_t steps = partial_.steps(work_, task);
    for (std::int64_t left = steps; left > 0; --left) work_.step();
    Update update = work_.end_with_difference(global);
    const StepReport report{steps > 0 ? coefficient_sum(steps) : 1};
    update.info.weight /= report.steps;
    if (reports_steps_) update.info.notes.set(report);
    return update;
  }

 private:
  // Returns the sum of the coefficients that a round's gradients have in the update, per unit of learning
  // rate: the distance that `steps` steps go if every gradient is 1.
  double coefficient_sum(std::int64_t steps) const {
    double velocity = 0, sum = 0;
    for (; steps > 0; --steps) {
      velocity = momentum_ * velocity + 1;
      sum += nesterov_ ? 1 + momentum_ * velocity : velocity;
    }
    return sum;
  }

  LocalWork work_;
  PartialWork partial_;
  double momentum_;
  bool nesterov_;
  bool reports_steps_;
};

}  // namespace

std::unique_ptr<Algorithm> make_fednova(const Options&) { return make_algorithm<FedNovaTrainer>("fednova"); }

}  // namespace gossamer
