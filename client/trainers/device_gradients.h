#pragma once

#include <memory>

#include "client/precision.h"
#include "client/trainers/gradients.h"
#include "core/options.h"

namespace gossamer {

// The fastest way for this model on run.device. On a GPU each batch takes the weights there and the gradient
// back, so that optimizers and algorithms work on the host's floats. Throws as device_of().
std::unique_ptr<Gradients> make_gradients_on_device(const Options& options, Model& model);

// For a model that is on its device already.
std::unique_ptr<Gradients> make_autograd_gradients(Model& model, Precision precision);

}  // namespace gossamer
