#pragma once

#include <memory>
#include <span>

#include "core/layout.h"
#include "core/optimizers/client_optimizer.h"

namespace gossamer {

// Returns whether a tensor decays under client.decay_all = false: dense, convolution and embedding weights
// do, but not biases and the scales of norms, which have one axis.
inline bool is_weight(const TensorSpec& tensor) noexcept { return tensor.shape.size() > 1; }

// The client's optimizer for the tensors of a layout, which may have gaps, on the host or on a GPU. With
// client.decay_all = false it decays weights only.
std::unique_ptr<ClientOptimizer> make_client_optimizer(const Options& options,
                                                       std::span<const TensorSpec> tensors,
                                                       Gpu* gpu = nullptr);

}  // namespace gossamer
