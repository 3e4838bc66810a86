#pragma once

#include "datasets/data_options.h"

namespace gossamer {

// Resets privacy.not_covered to the facts that a private run takes from its data without noise.
// `held_out`: the test examples come from the clients' files.
// Call it before classes and categories are written into the configuration.
void list_data_limits(Options& options, const ExampleShape& shape, bool held_out, DataUser user);
// Throws ConfigError if that list has a fact which would reach the model.
void require_public_names(const Options& options, const ExampleShape& shape);

}  // namespace gossamer
