#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/trainers/rules/algorithm_traits.h"
#include "core/layout.h"
#include "core/options.h"
#include "core/registry.h"

namespace gossamer {

// The names, settings and rules of the clients' methods, for checking a configuration without linking
// libtorch. Each folder has a descriptions.cpp; its registry.cpp adds the factories.

MethodGroup algorithm_descriptions();
MethodGroup attack_descriptions();

// The description of an algorithm, without its trainer.
struct AlgorithmRules {
  MethodInfo info;
  AlgorithmTraits traits{};
  // Clients only train from the model and return the difference, as any training loop can.
  bool plain_training = false;
  // The name of a vector, as long as the parameters, that travels with the model; empty: there is none.
  std::string companion{};

  std::vector<TensorSpec> companions(const ParameterLayout& model) const;
};

const std::vector<AlgorithmRules>& algorithm_rules();
// Returns the rules of the named algorithm. Throws ConfigError for an unknown name.
const AlgorithmRules& rules_of_algorithm(const std::string& name);
// The rules of algorithm.name.
const AlgorithmRules& rules_of_algorithm(const Options& options);

// Returns whether each attacker of this attack trains for all attackers (Attack::estimates()).
bool attack_estimates(const std::string& name);

// Declares the setting run.device.
void add_device_option(OptionSchema& schema);
// Declares attack.name, the settings of each attack, and attack.clients.
void add_attack_options(OptionSchema& schema);

}  // namespace gossamer
