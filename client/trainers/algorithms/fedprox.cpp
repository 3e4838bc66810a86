// Li, Sahu, Zaheer, Sanjabi, Talwalkar, Smith: "Federated optimization in heterogeneous networks", MLSys
// 2020. FedAvg whose clients minimise F_k(w) + mu/2 |w - w_t|^2, and where the partial work of stragglers is
// kept.
#include "client/trainers/local_work.h"
#include "client/trainers/methods.h"
#include "client/trainers/partial_work.h"

namespace gossamer {
namespace {

class ProximalTrainer final : public LocalTrainer {
 public:
  ProximalTrainer(const Options& options, std::unique_ptr<Model> model)
      : work_(options, std::move(model)),
        mu_(static_cast<float>(options.real("algorithm.fedprox.mu"))),
        partial_(options) {}

  Update train(std::span<const float> global, const TrainTask& task) override {
    const auto guard = work_.begin_at(global, task);
    work_.resume_optimizer();
    const std::int64_t steps = partial_.steps(work_, task);
    const ConstFloats anchor = work_.workspace().place_weights(global);
    for (std::int64_t done = 0; task.goes_on(done, steps); ++done) work_.step(mu_, anchor);
    work_.keep_optimizer();
    return work_.end_with_difference(global);
  }

 private:
  LocalWork work_;
  float mu_;
  PartialWork partial_;
};

}  // namespace

std::unique_ptr<Algorithm> make_fedprox(const Options&) { return make_algorithm<ProximalTrainer>("fedprox"); }

}  // namespace gossamer
