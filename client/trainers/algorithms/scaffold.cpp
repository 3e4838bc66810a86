// Karimireddy, Kale, Mohri, Reddi, Stich, Suresh: "SCAFFOLD: stochastic controlled averaging for federated
// learning", ICML 2020. Each client corrects its steps by the difference of two control variates, estimates
// of the gradient over all clients and over its own examples; the first travels as a companion of the model.
// These are the control variates of the paper's option II.
#include "client/trainers/foreign_state.h"
#include "client/trainers/local_work.h"
#include "client/trainers/methods.h"
#include "core/cohort/cohort_size.h"
#include "core/vectors.h"

namespace gossamer {
namespace {

class ScaffoldTrainer final : public LocalTrainer {
 public:
  ScaffoldTrainer(const Options& options, std::unique_ptr<Model> model)
      : work_(options, std::move(model)),
        share_(static_cast<float>(cohort_size(options)) /
               static_cast<float>(options.integer("data.clients"))),
        correction_(work_.model().layout()->parameter_count()) {}

  Update train(std::span<const float> global, const TrainTask& task) override {
    const std::size_t trained = correction_.size();
    const std::span<const float> common = global.last(trained);
    const std::span<float> own = kept_vector(*task.state, Kept::control_variate, trained, task.client);
    subtract(common, own, correction_);

    const Workspace::Staged staged = work_.workspace().stage(correction_);
    const auto guard = work_.begin_at(global, task);
    const ConstFloats correction = work_.workspace().place(staged);
    const std::int64_t steps = work_.steps();
    const float lr = work_.rate();
    for (std::int64_t left = steps; left > 0; --left) {
      work_.gradient_step([&](Floats w, ConstFloats gradient, std::size_t offset) {
        add_scaled(w, -lr, gradient);
        add_scaled(w, -lr, correction.subspan(offset, w.size()));
      });
    }
    work_.end();
    Update update = work_.end_with_difference(global);
    if (steps == 0) return update;

    // A client's new variate is the mean gradient of its steps: own - common - update / (steps * lr).
    const std::span<float> change = std::span(update.values).last(trained);
    const float scale = -1 / (static_cast<float>(steps) * lr);
    for (std::size_t i = 0; i < trained; ++i) {
      change[i] = scale * update.values[i] - common[i];
      own[i] += change[i];
      change[i] *= share_;  // the common variate is the mean over all clients, not over the cohort
    }
    return update;
  }

 private:
  LocalWork work_;
  const float share_;
  FloatBuffer correction_;
};

}  // namespace

std::unique_ptr<Algorithm> make_scaffold(const Options&) {
  return make_algorithm<ScaffoldTrainer>("scaffold");
}

}  // namespace gossamer
