#pragma once

#include <memory>

#include "client/trainers/gradients/gradients.h"
#include "core/options.h"
#include "models/precision.h"

namespace gossamer {

// Returns the fastest gradient computation for this model on run.device. On a GPU each batch uploads the
// weights and downloads the gradient, so optimizers and algorithms work on the host. Throws like device_of().
std::unique_ptr<Gradients> make_gradients_on_device(const Options& options, Model& model);

// Returns a gradient computation by autograd, for a model that is on its device already.
std::unique_ptr<Gradients> make_autograd_gradients(Model& model, Precision precision);

}  // namespace gossamer
