#pragma once

#include "client/datasets/dataset.h"
#include "core/model.h"
#include "core/options.h"

namespace gossamer {

// Tries the model on made-up examples. Throws ConfigError if training draws random numbers or changes its
// buffers, since its loss is then no function of its parameters.
void require_fixed_loss(const Options& options, Model& model, const ExampleShape& shape);

}  // namespace gossamer
