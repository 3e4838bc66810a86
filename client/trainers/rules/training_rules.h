#pragma once

#include "client/trainers/rules/algorithm_traits.h"
#include "core/options.h"

namespace gossamer {

// Returns whether trainers keep per-client state between rounds, for the algorithm or for momentum.
bool trainer_keeps_state(const Options& options);

// Returns whether peers compress the gradients of each step with compression.up.
bool compresses_gradients(const Options& options);

// Throws ConfigError for settings of local training that conflict with the rest of the configuration. Call it
// after the algorithm's preset.
void check_training(const Options& options, const AlgorithmTraits& algorithm);

// Throws ConfigError if model.personal conflicts with other settings.
void check_personal_layers(const Options& options, const AlgorithmTraits& algorithm);

}  // namespace gossamer
