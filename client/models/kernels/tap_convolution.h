#pragma once

#include <ATen/core/Tensor.h>

#include <optional>

#include "client/models/kernels/tap_kernels.h"

namespace gossamer {

// The shape of conv2d(x, weight, bias, stride, padding, dilation), each list with one number or two. Null if
// the kernels of tap_kernels.h do not take these arguments.
std::optional<TapShape> tap_shape(const at::Tensor& x, const at::Tensor& weight, at::IntArrayRef stride,
                                  at::IntArrayRef padding, at::IntArrayRef dilation);

// Returns whether these kernels are known to be faster than libtorch's.
bool taps_are_faster(const TapShape& shape);

// That convolution as one node of autograd, for floats in host memory and a dense weight and bias. The result
// has its channels last, and comes faster if x has, too.
at::Tensor tap_convolution(const at::Tensor& x, const at::Tensor& weight,
                           const c10::optional<at::Tensor>& bias, const TapShape& shape);

}  // namespace gossamer
