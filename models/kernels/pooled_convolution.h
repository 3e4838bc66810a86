#pragma once

#include <ATen/core/Tensor.h>

#include <cstdint>
#include <utility>

namespace gossamer {

// relu(max_pool2d(conv2d(x, weight, bias, 1, padding), 2)), up to the order of additions. One autograd node
// if PooledConvolution::fits().
at::Tensor pooled_convolution(const at::Tensor& x, const at::Tensor& weight, const at::Tensor& bias,
                              std::int64_t padding);

// The forward and backward pass of pooled_convolution() for one batch, without autograd. Requires fits().
struct PooledConvolution {
  at::Tensor x, weight;
  std::int64_t padding;

  // Returns whether the kernel is 5x5 and the tensors are floats in host memory with matching shapes.
  bool fits() const;
  // Returns the layer's output. Sets `winners` as max_pool2_relu_forward() does, unless it is null.
  at::Tensor forward(const at::Tensor& bias, at::Tensor* winners) const;
  // The backward pass. `gradient` is the gradient of forward()'s result.
  std::pair<at::Tensor, at::Tensor> weight_and_bias_gradients(const at::Tensor& gradient,
                                                              const at::Tensor& winners) const;
  at::Tensor input_gradient(const at::Tensor& gradient, const at::Tensor& winners) const;
};

}  // namespace gossamer
