// Acar, Zhao, Matas, Mattina, Whatmough, Saligrama: "Federated learning based on dynamic regularization",
// ICLR 2021. A client minimises its loss with a linear term, the sum of its earlier updates, and a proximal
// one, so that the optima of all clients come to agree. The server's correction is the mean of these sums; it
// travels as a companion of the model. Both are kept divided by alpha, which makes them differences of
// weights.
#include "client/trainers/foreign_state.h"
#include "client/trainers/local_work.h"
#include "client/trainers/methods.h"
#include "core/cohort/cohort_size.h"

namespace gossamer {
namespace {

class FedDynTrainer final : public LocalTrainer {
 public:
  FedDynTrainer(const Options& options, std::unique_ptr<Model> model)
      : work_(options, std::move(model)),
        alpha_(static_cast<float>(options.real("algorithm.feddyn.alpha"))),
        share_(static_cast<float>(cohort_size(options)) /
               static_cast<float>(options.integer("data.clients"))),
        anchor_(work_.model().layout()->parameter_count()) {}

  Update train(std::span<const float> global, const TrainTask& task) override {
    const std::size_t trained = anchor_.size();
    const std::span<const float> common = global.last(trained);
    const std::span<float> own = kept_vector(*task.state, Kept::update_sum, trained, task.client);
    // The linear and the proximal term together equal one proximal term around this anchor.
    for (std::size_t i = 0; i < trained; ++i) anchor_[i] = global[i] + own[i];

    const Workspace::Staged staged = work_.workspace().stage(anchor_);
    const auto guard = work_.begin_at(global, task);
    const ConstFloats anchor = work_.workspace().place(staged);
    for (std::int64_t left = work_.steps(); left > 0; --left) work_.step(alpha_, anchor);
    work_.end();
    Update update = work_.end_with_difference(global);

    const std::span<float> change = std::span(update.values).last(trained);
    for (std::size_t i = 0; i < trained; ++i) {
      const float difference = update.values[i];
      own[i] -= difference;
      change[i] = -share_ * difference;  // the common sum is the mean over all clients, not over the cohort
      update.values[i] = difference - (common[i] + change[i]);
    }
    return update;
  }

 private:
  LocalWork work_;
  const float alpha_, share_;
  FloatBuffer anchor_;
};

}  // namespace

std::unique_ptr<Algorithm> make_feddyn(const Options&) { return make_algorithm<FedDynTrainer>("feddyn"); }

}  // namespace gossamer
