#pragma once

#include <string>
#include <vector>

#include "core/registry.h"

namespace gossamer {

// The names and settings of model.name, without libtorch. registry.cpp adds the factories.
MethodGroup model_descriptions();

// The choices of model.loss: cross_entropy (of logits), nll (of log-probabilities), mse (against one-hot
// labels, mean over labels and classes), squared_error (against numbers), binary_cross_entropy (of one
// logit).
std::vector<std::string> loss_names();

}  // namespace gossamer
