#pragma once

#include <memory>

#include "core/layout.h"
#include "core/optimizers/client_optimizer.h"

namespace gossamer {

// Returns whether a tensor decays under client.decay_all = false: dense, convolution and embedding weights
// do, but not biases and the scales of norms, which have one axis.
inline bool is_weight(const TensorSpec& tensor) noexcept { return tensor.shape.size() > 1; }

// The client's optimizer for a model of this layout; with client.decay_all = false it decays weights only.
std::unique_ptr<ClientOptimizer> make_client_optimizer(const Options& options, const ParameterLayout& layout);

}  // namespace gossamer
