// DP-SGD on TorchScript modules: one pass for all examples against one pass per example.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <torch/script.h>

#include <cmath>

#include "client/trainers/clipping/clipped_gradients.h"
#include "tests/core/temporary_folder.h"
#include "tests/models/support.h"

namespace gossamer {
namespace {

// `body` turns x, [n, 4, 6, 6], into y. The names of the parameters give their shapes: w4x6 is [4, 6]. Those
// that begin with f are frozen, and those with b are buffers.
std::unique_ptr<Model> script_with(const std::string& body, const std::string& fast = "true") {
  torch::manual_seed(1);
  torch::jit::Module module("Net");
  module.register_attribute("training", c10::BoolType::get(), true);
  const std::string source = "def forward(self, x):\n  n = x.size(0)\n  " + body +
                             "\n  y = y.reshape(n, -1).repeat(1, 144)[:, :144].tanh()\n  return "
                             "torch.linear(y, self.w10x144, self.w10)\n";
  for (std::size_t at = source.find("self."); at != std::string::npos; at = source.find("self.", at + 1)) {
    const std::size_t end = source.find_first_not_of("wvufbx0123456789", at + 5);
    const std::string name = source.substr(at + 5, end - at - 5);
    if (name.empty() || module.hasattr(name)) continue;
    std::vector<std::int64_t> sizes;
    for (std::size_t i = 0; i != std::string::npos; i = name.find('x', i + 1))
      sizes.push_back(std::stoll(name.substr(i + 1)));
    const at::Tensor values = 0.3 * at::randn(sizes);
    module.register_parameter(name, values.requires_grad_(name[0] != 'f' && name[0] != 'b'), name[0] == 'b');
  }
  module.define(source);
  const TemporaryFolder folder;
  module.save(folder / "net.pt");
  return make_model(testing::model_options({{"model.file", folder / "net.pt"}, {"model.fast_layers", fast}}),
                    testing::images(4, 6));
}

struct ScriptSum {
  at::Tensor values, norms;
  std::int64_t not_finite;
};

ScriptSum script_sum(ClippedGradients& gradients, const testing::Batch& batch, double bound) {
  std::vector<float> values(gradients.parameters(), NAN);
  std::vector<double> norms(static_cast<std::size_t>(batch.features.size(0)));
  const ClippedSum sum = gradients.compute(batch.features, batch.labels, {&bound, 1}, false, values, norms);
  return {at::tensor(values), at::tensor(norms, at::kDouble), sum.not_finite};
}

void expect_close(const at::Tensor& found, const at::Tensor& expected) {
  EXPECT_LE((found - expected).norm().item<double>(), 2e-5 * expected.norm().item<double>());
}

void expect_one_pass(std::initializer_list<const char*> bodies) {
  for (const char* body : bodies) {
    SCOPED_TRACE(body);
    const auto model = script_with(body);
    const auto together = make_clipped_gradients(*model), alone = make_one_by_one_gradients(*model);
    EXPECT_FALSE(together->one_by_one()) << together->obstacle();
    if (together->one_by_one()) continue;
    // As many examples as channels or rows would hide a wrong axis from a check of shapes.
    for (const std::int64_t examples : {1, 4, 6}) {
      testing::Batch batch = testing::batch_of(testing::images(4, 6), examples);
      std::vector<LayerTrace> traces;
      EXPECT_NO_THROW(model->forward_traced(batch.features, traces));
      if (examples == 6) batch.features[2].fill_(NAN);
      const ScriptSum expected = script_sum(*alone, batch, 5), found = script_sum(*together, batch, 5);
      expect_close(found.values, expected.values);
      expect_close(found.norms.nan_to_num(), expected.norms.nan_to_num());
      EXPECT_EQ(found.not_finite, expected.not_finite);
    }
  }
}

TEST(BatchedScript, DenseLayers) {
  expect_one_pass({
      "y = torch.linear(x.flatten(1), self.w7x144, self.w7).relu_()",
      "y = torch.linear(x, self.w5x6, self.w5).relu_()",
      "y = torch.linear(torch.linear(x.view(n, 2, 72), self.w60x72), self.w3x60, self.f3)",
      "y = torch.linear(x, self.f5x6, self.w5)",
      "y = torch.linear(x, self.w6x6, self.w6)\n  y = y + torch.linear(y, self.v6x6, self.v6 * 2) + y",
      "y = x + torch.linear(self.b6x6, self.w6x6)",
      "y = torch.linear(x, self.w9x6[2:5], self.w9[2:5])",
      "y = torch.addmm(self.w7, x.flatten(1), self.w7x144.t(), beta=0.5, alpha=2.0)",
      "y = x @ self.w6x3 + self.f6x6 @ x[:, :, :, :3]",
      "y = torch.linear(x, self.w5x6, self.w5).detach() * self.v5",
      "y = x.to(self.w0.dtype)",
      "y = x if n > 0 else torch.linear(x, self.w6x6)",
  });
}

TEST(BatchedScript, Convolutions) {
  expect_one_pass({
      "y = torch.conv2d(x, self.w5x4x3x3, self.w5, [2, 2], [1, 1]).relu_()",
      "y = torch.conv2d(x, self.w40x4x5x5)",
      "y = torch.conv2d(x * self.w6, self.f5x4x3x3, self.w5)",
      "y = torch.conv2d(x * self.w6, self.w4x2x1x3, self.w4, [1, 2], [0, 1], [1, 2], 2).relu_()",
      "y = torch.conv2d(x, self.w3x4x2x3, None, [1, 1], 'same', [1, 1], 1)",
      "y = torch.conv2d(x.view(-1, 1, 6, 6), self.w2x1x3x3, self.w2)",
      "y = torch.conv1d(x.flatten(2), self.w3x4x5, None, [2]).relu_()",
      "y = torch.conv3d(x.unsqueeze(1), self.w2x1x3x3x3, self.w2)",
      "y = torch.conv_transpose2d(x * self.w6, self.w4x2x2x2, self.w2, [2, 2])",
  });
}

TEST(BatchedScript, EmbeddingsAndRecurrentLayers) {
  expect_one_pass({
      "y = torch.embedding(self.w5x3, (x.nan_to_num() * 4.9).long(), 2)",
      "y = x * torch.embedding(self.w9x6, torch.arange(6))",
      "y = x * torch.embedding(self.f5x6, (x[:, :, 0].nan_to_num() * 4.9).long())",
      "h = torch.zeros(1, n, 5)\n  y = torch.lstm(x.view(n, 4, 36), [h, h], [self.w20x36, self.w20x5, "
      "self.w20, "
      "self.v20], True, 1, 0.0, True, False, True)[0]",
      "h = self.w2x1x32.expand(2, n, 32)\n  y, a, b = torch.lstm(x.view(n, 24, 6).transpose(0, 1), [h, h * "
      "2], "
      "[self.w128x6, self.w128x32, self.v128x6, self.f128x32], False, 1, 0.0, True, True, False)\n"
      "  y = torch.cat([y[3], a[1], b[0]], 1)",
  });
}

TEST(BatchedScript, NormsAndPooling) {
  expect_one_pass({
      "y = torch.layer_norm(x * self.w6, [6, 6], self.w6x6, self.v6x6)",
      "y = torch.group_norm(x * self.w6, 2, self.w4, self.f4)",
      "y = torch.instance_norm(x * self.w6, self.w4, self.v4, None, None, True, 0.1, 1e-5, False)",
      "y = torch.prelu(x - 0.5, self.w4) + torch.prelu(0.5 - x, self.w1)",
      "y = torch.max_pool2d(x * self.w6, [2, 2]) + torch.avg_pool2d(x, [2, 2])",
      "y = x * torch.adaptive_avg_pool2d(x * self.w6, [1, 1])",
      "y = torch.max_pool1d(x.flatten(2), [2]) + torch.adaptive_max_pool1d(x[:, 0], [1])[0][:, :4]",
      "y = torch.pixel_shuffle(torch.constant_pad_nd(x * self.w6, [1, 0, 0, 2], 0.5), 2)",
  });
}

TEST(BatchedScript, ShapesAndAxes) {
  expect_one_pass({
      "y = torch.gelu(x * self.w4x1x1).permute(0, 3, 1, -2).softmax(-1).cumsum(1).flip([2]).roll([1], [3])",
      "a, b = x.chunk(2, 1)\n  y = torch.stack([a * self.w6, b.masked_fill(a > 0.5, 1.0)], -1).sum([1, 3])",
      "y = torch.cat([self.w1x1x36.expand(n, -1, -1), x.flatten(2)], 1) + self.w1x9x36[:, :5]",
      "y = x.gather(3, x.argmax(3, True)) * self.w1 + x.max(2, True)[0] - x.var([1], True, True)",
      "q = (x * self.w6).transpose(0, 2).reshape(6, n * 4, 6).transpose(0, 1)\n"
      "  y = torch.bmm(torch.bmm(q, q.transpose(1, 2)).softmax(2), q)",
      "y = x * self.w6\n  y = torch.scaled_dot_product_attention(y, x, y, self.b6x6)",
      "parts = [x]\n  for i in range(3):\n    parts.append(parts[-1].sin() * self.w6 + i)\n  y = "
      "torch.cat(parts, 3)",
      "y = x * self.w6\n  y[:, 1] *= 2\n  y += x.new_ones([6]).type_as(x).expand_as(x)",
  });
}

// In a batch these would mix the examples, or depend on their number.
TEST(BatchedScript, SeesOneExampleAtATime) {
  expect_one_pass({
      "y = x * self.w6 + x.mean([0], True)",
      "y = (x * self.w6).flip([0]).softmax(0) + x.roll([1], [0]).cumsum(0) * self.w6",
      "y = x * self.w6 / n",
      "y = (x * self.w6).view(4, -1).t()",
      "y = x.flatten(1) * self.w144\n  y = (y @ y.t()) @ y / 100",
      "y = x * self.w6 if n < 4 else x * 2",
  });
}

TEST(BatchedScript, NamesTheReasonForSinglePasses) {
  for (const auto& [body, reason] : std::vector<std::pair<std::string, std::string>>{
           {"y = torch.linear(torch.linear(x, self.w6x6), self.w6x6)", "w6x6 is used"},
           {"y = torch.linear(x, self.w6x6) * self.w6x6", "w6x6 is used"},
           {"y = torch.batch_norm(x, None, None, None, None, True, 0.1, 1e-5, False)", "aten::batch_norm"},
           {"y = x if bool(x[0, 0, 0, 0] > 2) else -x", "depends on the values"},
           {"y = x - x.mean()", "aten::mean"},
           {"y = x - x.sum(x.size()[:0])", "aten::sum"},
           {"y = x + torch.constant_pad_nd(x, [0, 0, 0, 0, 0, 0, 1, -1])", "aten::constant_pad_nd"},
           {"y = torch.zeros(n, 4, 6, 6)\n  y += x", "aten::add_"},
           {"y = torch.zeros(n, 4, 6, 6)\n  torch.add(x, x, out=y)", "aten::add"},
           {"self.b6.add_(1)\n  y = x", "writes to"},
           {"y = x + torch.randn(x.size())", "random numbers"},
           {"y = torch.embedding(self.w5x3, x.long(), -1, True)", "aten::embedding"}}) {
    const auto model = script_with(body);
    const std::vector<float> before = testing::copy(*model);
    const auto gradients = make_clipped_gradients(*model);
    EXPECT_TRUE(gradients->one_by_one()) << body;
    EXPECT_THAT(gradients->obstacle(), ::testing::HasSubstr(reason)) << body;
    EXPECT_EQ(testing::copy(*model), before) << body;
  }
}

TEST(BatchedScript, NeedsTheFastLayers) {
  EXPECT_EQ(make_clipped_gradients(*script_with("y = x", "false"))->obstacle(), "model.fast_layers = false");
}

TEST(BatchedScript, AFailingExampleLeavesTheOthersAlone) {
  const auto model = script_with("y = torch.embedding(self.w5x3, (x * 4.9).long())");
  const auto gradients = make_clipped_gradients(*model);
  ASSERT_FALSE(gradients->one_by_one()) << gradients->obstacle();
  const testing::Batch batch = testing::batch_of(testing::images(4, 6), 5);
  batch.features[4].fill_(7);
  const ScriptSum all = script_sum(*gradients, batch, 1);
  EXPECT_EQ(all.not_finite, 1);
  expect_close(
      all.values,
      script_sum(*gradients, {batch.features.narrow(0, 0, 4), batch.labels.narrow(0, 0, 4)}, 1).values);
}

TEST(BatchedScript, RoundingOfPositionsThatCancelIsClippedToo) {
  const auto model = script_with("y = torch.linear(x.view(n, 2, 72), self.w60x72)\n  y = y[:, 0] - y[:, 1]");
  const auto gradients = make_clipped_gradients(*model);
  ASSERT_FALSE(gradients->one_by_one()) << gradients->obstacle();
  const testing::Batch huge{at::full({1, 4, 6, 6}, 1.234567e9), at::zeros({1}, at::kLong)};
  EXPECT_LE(script_sum(*gradients, huge, 1).values.norm().item<double>(), 1.001);
}

TEST(BatchedScript, EachExampleHasItsOwnDropout) {
  const auto model = script_with("y = torch.dropout(x, 0.5, self.training)");
  const auto gradients = make_clipped_gradients(*model);
  ASSERT_FALSE(gradients->one_by_one()) << gradients->obstacle();
  const testing::Batch twins{at::ones({2, 4, 6, 6}), at::zeros({2}, at::kLong)};
  const auto norms = [&] {
    model->set_randomness(Rng(1, Purpose::test));
    return script_sum(*gradients, twins, 1).norms;
  };
  const at::Tensor first = norms();
  EXPECT_FALSE(at::equal(first[0], first[1]));
  EXPECT_TRUE(at::equal(first, norms()));
}

}  // namespace
}  // namespace gossamer
