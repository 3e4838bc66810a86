#pragma once

#include <ATen/core/Tensor.h>

#include <cstdint>

// The two halves of a depthwise separable convolution, one autograd node each. They take floats in host
// memory, x [n, channels, height, width]. Results have their channels last, and are faster if x has, too.
namespace gossamer {

// conv2d(x, weight, {}, stride, 1, 1, channels) with weight [channels, 1, 3, 3]. Requires a multiple of
// kDepthwiseChannels.
at::Tensor depthwise_convolution(const at::Tensor& x, const at::Tensor& weight, std::int64_t stride);
// conv2d(x, weight) with weight [outputs, channels, 1, 1].
at::Tensor pointwise_convolution(const at::Tensor& x, const at::Tensor& weight);

}  // namespace gossamer
