#include <stdexcept>
#include <utility>

#include "client/descriptions.h"
#include "client/trainers/methods.h"
#include "core/settings/described_registry.h"

namespace gossamer {
namespace {

class DescribedAlgorithm final : public Algorithm {
 public:
  DescribedAlgorithm(const AlgorithmRules& rules, TrainerFactory trainer)
      : rules_(rules), trainer_(trainer) {}

  AlgorithmTraits traits() const override { return rules_.traits; }
  std::vector<TensorSpec> companions(const ParameterLayout& model) const override {
    return rules_.companions(model);
  }
  std::unique_ptr<LocalTrainer> make_trainer(const Options& options,
                                             std::unique_ptr<Model> model) const override {
    return trainer_(options, std::move(model));
  }

 private:
  const AlgorithmRules& rules_;
  TrainerFactory trainer_;
};

}  // namespace

std::unique_ptr<Algorithm> make_algorithm(const std::string& name, TrainerFactory trainer) {
  const AlgorithmRules& rules = rules_of_algorithm(name);
  if (rules.plain_training != (trainer == make_averaging_trainer || trainer == make_gradient_trainer))
    throw std::logic_error("plain_training of " + name + " does not fit its trainer");
  return std::make_unique<DescribedAlgorithm>(rules, trainer);
}

const Registry<Algorithm>& algorithms() {
  static const auto table =
      with_factories<Algorithm>(algorithm_descriptions(), {
                                                              {"fedavg", make_fedavg},
                                                              {"fedsgd", make_fedsgd},
                                                              {"fedprox", make_fedprox},
                                                              {"scaffold", make_scaffold},
                                                              {"fednova", make_fednova},
                                                              {"feddyn", make_feddyn},
                                                              {"diloco", make_diloco},
                                                              {"local_sgd", make_local_sgd},
                                                              {"easgd", make_easgd},
                                                              {"eamsgd", make_eamsgd},
                                                              {"downpour", make_downpour},
                                                              {"fedasync", make_fedasync},
                                                              {"fedbuff", make_fedbuff},
                                                              {"dc_asgd", make_dc_asgd},
                                                              {"adaptive_tau", make_adaptive_tau},
                                                              {"sync_sgd", make_sync_sgd},
                                                              {"codistillation", make_codistillation},
                                                              {"lbfgs", make_lbfgs},
                                                              {"conjugate_gradient", make_conjugate_gradient},
                                                          });
  return table;
}

}  // namespace gossamer
