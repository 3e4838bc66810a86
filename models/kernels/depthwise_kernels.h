#pragma once

#include <cstddef>

// Depthwise 3x3 convolution, padded by 1. Images have their channels last; a weight is [3, 3, channels].
namespace gossamer {

// The number of channels must be a multiple of this constant.
inline constexpr std::size_t kDepthwiseChannels = 16;

struct DepthwiseShape {
  std::size_t examples, channels, height, width, stride;

  std::size_t rows() const noexcept { return (height - 1) / stride + 1; }
  std::size_t columns() const noexcept { return (width - 1) / stride + 1; }
};

void depthwise_forward(const DepthwiseShape& shape, const float* x, const float* weight, float* y);
// Adds the gradients of x and of the weight to `grad_x` and `grad_weight`.
void depthwise_backward(const DepthwiseShape& shape, const float* x, const float* weight, const float* grad_y,
                        float* grad_x, float* grad_weight);

}  // namespace gossamer
