// McMahan, Moore, Ramage, Hampson, Aguera y Arcas: "Communication-efficient learning of deep networks from
// decentralized data", AISTATS 2017. A client starts from the global model, makes client.local_epochs passes
// over its examples in batches of client.batch_size, and returns the difference, weighted by its examples.
#include "client/trainers/local_work.h"
#include "client/trainers/methods.h"
#include "core/settings/kept_momentum.h"

namespace gossamer {
namespace {

class AveragingTrainer final : public LocalTrainer {
 public:
  AveragingTrainer(const Options& options, std::unique_ptr<Model> model) : work_(options, std::move(model)) {}

  Update train(std::span<const float> global, const TrainTask& task) override {
    const auto guard = work_.begin_at(global, task);
    work_.resume_optimizer();
    for (std::int64_t done = 0; task.goes_on(done, work_.steps()); ++done) work_.step();
    work_.keep_optimizer();
    return work_.end_with_difference(global);
  }

 private:
  LocalWork work_;
};

}  // namespace

std::unique_ptr<LocalTrainer> make_averaging_trainer(const Options& options, std::unique_ptr<Model> model) {
  return std::make_unique<AveragingTrainer>(options, std::move(model));
}

std::unique_ptr<Algorithm> make_fedavg(const Options&) { return make_algorithm("fedavg", make_averaging_trainer); }
std::unique_ptr<Algorithm> make_fedsgd(const Options& options) {
  return make_algorithm("fedsgd", steps_at_server(options) ? make_gradient_trainer : make_averaging_trainer);
}
std::unique_ptr<Algorithm> make_local_sgd(const Options&) { return make_algorithm("local_sgd", make_averaging_trainer); }
std::unique_ptr<Algorithm> make_fedasync(const Options&) { return make_algorithm("fedasync", make_averaging_trainer); }
std::unique_ptr<Algorithm> make_fedbuff(const Options&) { return make_algorithm("fedbuff", make_averaging_trainer); }
std::unique_ptr<Algorithm> make_diloco(const Options&) { return make_algorithm("diloco", make_averaging_trainer); }

}  // namespace gossamer
