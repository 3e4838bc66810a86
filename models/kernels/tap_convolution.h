#pragma once

#include <ATen/core/Tensor.h>

#include <optional>

#include "models/kernels/tap_kernels.h"

namespace gossamer {

// Returns the shape of conv2d(x, weight, bias, stride, padding, dilation), each list with one number or two.
// Not set if the kernels of tap_kernels.h do not support these arguments.
std::optional<TapShape> tap_shape(const at::Tensor& x, const at::Tensor& weight, at::IntArrayRef stride,
                                  at::IntArrayRef padding, at::IntArrayRef dilation);

// Returns whether the kernels of tap_kernels.h are known to be faster than libtorch's for this shape.
bool taps_are_faster(const TapShape& shape);

// Computes conv2d() as one autograd node, for floats in host memory and a contiguous weight and bias. The
// result has its channels last; it is faster if x has its channels last, too.
at::Tensor tap_convolution(const at::Tensor& x, const at::Tensor& weight,
                           const c10::optional<at::Tensor>& bias, const TapShape& shape);

}  // namespace gossamer
