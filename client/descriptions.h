#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/trainers/rules/algorithm_traits.h"
#include "core/layout.h"
#include "core/options.h"
#include "core/registry.h"

namespace gossamer {

// The part of the clients' methods that a configuration needs: names, keys and rules. It links neither
// libtorch nor a reader of data. Each folder has its descriptions.cpp, and its registry.cpp adds the
// factories.

MethodGroup dataset_descriptions();
MethodGroup model_descriptions();
MethodGroup algorithm_descriptions();
MethodGroup attack_descriptions();

// An algorithm without its trainer.
struct AlgorithmRules {
  MethodInfo info;
  AlgorithmTraits traits{};
  // Sets the keys that it implies. Throws ConfigError if the user gave one of them another value.
  void (*preset)(Options&) = [](Options&) {};
  // Clients only train from the model and return the difference, as any training loop can.
  bool plain_training = false;
  // The name of a vector, as long as the parameters, that travels with the model; empty: there is none.
  std::string companion{};

  std::vector<TensorSpec> companions(const ParameterLayout& model) const;
};

const std::vector<AlgorithmRules>& algorithm_rules();
// Throws ConfigError for an unknown name.
const AlgorithmRules& rules_of_algorithm(const std::string& name);
// The rules of algorithm.name.
const AlgorithmRules& rules_of_algorithm(const Options& options);

// Whether bad clients of this attack train for each other (Attack::estimates()).
bool attack_estimates(const std::string& name);

struct WantedGpu {
  std::int64_t number = 0;
  bool is_named = false;  // cuda:N; otherwise the number is the process's, and wraps around the GPUs
};

// `run.device`; not set for the processor. Throws ConfigError unless it is cpu, cuda or cuda:N.
std::optional<WantedGpu> wanted_gpu(const Options& options);

// The index of the wanted GPU among so many visible ones. Throws RunError if it is not there.
int choose_gpu(const Options& options, int visible);

// run.device.
void add_device_option(OptionSchema& schema);
// The choices of model.loss: cross_entropy (of logits), nll (of log-probabilities), mse (against one-hot
// labels, mean over labels and classes), squared_error (against numbers), binary_cross_entropy (of one
// logit).
std::vector<std::string> loss_names();
// attack.name, the keys of its methods, and attack.clients.
void add_attack_options(OptionSchema& schema);

}  // namespace gossamer
