#pragma once

#include <gtest/gtest.h>
#include <torch/torch.h>

#include <functional>
#include <vector>

namespace gossamer::testing {

using TensorFunction = std::function<at::Tensor(const std::vector<at::Tensor>&)>;

// Values and gradients (for an arbitrary outer gradient) of two functions of the same inputs.
inline void expect_same(const TensorFunction& ours, const TensorFunction& reference,
                        const std::vector<at::Tensor>& inputs, double tolerance) {
  const auto run = [&](const TensorFunction& function) {
    std::vector<at::Tensor> leaves;
    leaves.reserve(inputs.size());
    for (const at::Tensor& input : inputs) leaves.push_back(input.detach().clone().set_requires_grad(true));
    std::vector<at::Tensor> results{function(leaves)};
    results[0].backward(at::arange(1.0, static_cast<double>(results[0].numel()) + 1, at::kFloat)
                            .view(results[0].sizes())
                            .cos());
    for (const at::Tensor& leaf : leaves) results.push_back(leaf.grad());
    return results;
  };
  const std::vector<at::Tensor> a = run(ours), b = run(reference);
  for (std::size_t i = 0; i < a.size(); ++i) {
    EXPECT_EQ(a[i].sizes(), b[i].sizes());
    EXPECT_TRUE(at::allclose(a[i], b[i], tolerance, tolerance)) << "result " << i;
  }
  const at::NoGradGuard no_grad;
  EXPECT_TRUE(at::allclose(ours(inputs), reference(inputs), tolerance, tolerance));
}

}  // namespace gossamer::testing
