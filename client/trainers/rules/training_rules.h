#pragma once

#include "client/trainers/rules/algorithm_traits.h"
#include "core/options.h"

namespace gossamer {

// Whether trainers keep something of a client from round to round: for the algorithm, or momentum.
bool trainer_keeps_state(const Options& options);

// Whether peers exchange the gradients of each step by the method compression.up.
bool compresses_gradients(const Options& options);

// Refuses keys of local training that cannot work with the rest of the configuration. Call after the
// algorithm's preset. Throws ConfigError.
void check_training(const Options& options, const AlgorithmTraits& algorithm);

// The same for model.personal, which also chooses the default of server.evaluate.
void check_personal_layers(Options& options, const AlgorithmTraits& algorithm);

}  // namespace gossamer
