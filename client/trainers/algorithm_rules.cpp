#include "client/descriptions.h"
#include "client/trainers/training_rules.h"
#include "core/error.h"
#include "core/kept_momentum.h"

namespace gossamer {

MethodGroup algorithm_descriptions() {
  MethodGroup group{"algorithms", "algorithm.name", "fedavg", "how clients train and what they exchange", {}};
  group.methods.reserve(algorithm_rules().size());
  for (const AlgorithmRules& rules : algorithm_rules()) group.methods.push_back(rules.info);
  return group;
}

const AlgorithmRules& rules_of_algorithm(const std::string& name) {
  for (const AlgorithmRules& rules : algorithm_rules()) {
    if (rules.info.name == name) return rules;
  }
  throw ConfigError("algorithm.name = " + name + ": no such method");
}

const AlgorithmRules& rules_of_algorithm(const Options& options) {
  return rules_of_algorithm(options.text("algorithm.name"));
}

std::vector<TensorSpec> AlgorithmRules::companions(const ParameterLayout& model) const {
  if (companion.empty()) return {};
  return {{companion, {static_cast<std::int64_t>(model.parameter_count())}, 0, 0, TensorRole::companion}};
}

bool trainer_keeps_state(const Options& options) {
  return rules_of_algorithm(options).traits.client_state || keeps_momentum(options) ||
         !options.text("model.personal").empty();
}

bool compresses_gradients(const Options& options) {
  return options.text("compression.up") != "none" && rules_of_algorithm(options).traits.exchanges_gradients;
}

}  // namespace gossamer
