// Values by hand. tests/oracles/pytorch/layers.py compares these operators with those of the current PyTorch.
#include "models/torchscript/newer_operators.h"

#include <gtest/gtest.h>
#include <torch/script.h>

#include <cmath>

namespace gossamer {
namespace {

at::Tensor scripted_value(const std::string& expression, const at::Tensor& x) {
  supply_newer_operators();
  torch::jit::Module module("Expression");
  module.define("def forward(self, x):\n  return " + expression + '\n');
  return module.forward({x}).toTensor();
}

void expect_scripted(const std::string& expression, const at::Tensor& x, const std::vector<float>& expected) {
  const at::Tensor found = scripted_value(expression, x).flatten().to(at::kFloat);
  ASSERT_EQ(found.numel(), std::ssize(expected)) << expression;
  EXPECT_TRUE(at::allclose(found, at::tensor(expected), 1e-5, 1e-6)) << expression << '\n' << found;
}

TEST(NewerOperators, AttentionAveragesTheValuesThatItMaySee) {
  const at::Tensor x = at::tensor({1.0F, 3.0F, 8.0F}).view({1, 3, 1});
  const std::string even = "torch.scaled_dot_product_attention(x * 0, x, x";
  expect_scripted(even + ")", x, {4, 4, 4});
  expect_scripted(even + ", is_causal=True)", x, {1, 2, 4});
  expect_scripted(even + ", x.transpose(1, 2) > x)", x, {5.5, 8, 0});
  expect_scripted(even + ", x.transpose(1, 2).log())", x, {74.0F / 12, 74.0F / 12, 74.0F / 12});
  expect_scripted("torch.scaled_dot_product_attention(x, x, x, scale=-100.0)", x, {1, 1, 1});
  const std::string grouped = "x.new_zeros([4, 1, 1]), x[0, :2].view(2, 1, 1), x[0, :2].view(2, 1, 1)";
  expect_scripted("torch.scaled_dot_product_attention(" + grouped + ", enable_gqa=True)", x, {1, 1, 3, 3});
}

TEST(NewerOperators, AQueryWithoutKeysHasNoGradient) {
  const at::Tensor x = at::tensor({1.0F, 3.0F}).view({1, 2, 1}).requires_grad_(true);
  scripted_value("torch.scaled_dot_product_attention(x, x, x, x.transpose(1, 2) > x)", x).sum().backward();
  EXPECT_TRUE(at::equal(x.grad().flatten(), at::tensor({0.0F, 1.0F}))) << x.grad();
}

TEST(NewerOperators, NormsAndReductionsTakeTheirNewArguments) {
  const at::Tensor x = at::tensor({1.0F, 7.0F}).view({1, 2, 1});
  expect_scripted("torch.rms_norm(x, [2, 1], x[0], 75.0)", x, {0.1F, 4.9F});
  expect_scripted("torch.var(x, [1], correction=0.5)", x, {12});
  expect_scripted("torch.var(x, [1], correction=0) + torch.var(x, [1], correction=0.5)", x, {21});
  expect_scripted("torch.std_mean(x, correction=1.5)[0]", x, {6});
  expect_scripted("torch.all(x > 2, [0, 2])", x, {0, 1});
  EXPECT_EQ(scripted_value("torch.squeeze(x, [0, 1, -1])", x).dim(), 1);
}

}  // namespace
}  // namespace gossamer
