#include <gtest/gtest.h>
#include <torch/csrc/jit/api/function_impl.h>
#include <torch/script.h>
#include <torch/torch.h>

#include "models/torchscript/script_rewrite.h"

namespace gossamer {
namespace {

struct ScriptLstmCase {
  std::int64_t steps, width, layers;
  bool has_biases, bidirectional, batch_first;
  double dropout = 0;
  std::int64_t projection = 0;
};

// The three results of an LSTM, then the gradients of its input, states and weights.
std::vector<at::Tensor> lstm_results(const ScriptLstmCase& given, bool replaced) {
  const auto unit = torch::jit::compile(
      "def f(x, h: List[Tensor], w: List[Tensor], b: bool, layers: int, p: float, both: bool, first: bool):\n"
      "  y, hidden, cell = torch.lstm(x, h, w, b, layers, p, True, both, first)\n"
      "  return [y." +
      std::string(replaced ? "mul_" : "mul") +  // oneDNN's layer needs its output unchanged
      "(2), hidden, cell]\n");
  auto graph = torch::jit::toGraphFunction(unit->get_function("f")).graph()->copy();
  const auto fast = with_fast_layers(*graph);
  EXPECT_NE(fast, nullptr);
  if (replaced && fast) graph = fast;
  torch::manual_seed(1);
  const std::int64_t n = 3, inputs = 5, states = given.layers * (given.bidirectional ? 2 : 1);
  const std::vector<at::Tensor> weights = torch::nn::LSTM(torch::nn::LSTMOptions(inputs, given.width)
                                                              .num_layers(given.layers)
                                                              .bias(given.has_biases)
                                                              .bidirectional(given.bidirectional)
                                                              .proj_size(given.projection))
                                              ->all_weights();
  std::vector<at::Tensor> leaves{
      given.batch_first ? at::randn({n, given.steps, inputs}) : at::randn({given.steps, n, inputs}),
      at::randn({states, n, given.projection > 0 ? given.projection : given.width}),
      at::randn({states, n, given.width})};
  for (const at::Tensor& leaf : leaves) leaf.requires_grad_();
  torch::jit::GraphFunction function("f", graph, nullptr);
  std::vector<at::Tensor> results =
      function({leaves[0], std::vector{leaves[1], leaves[2]}, weights, given.has_biases, given.layers,
                given.dropout, given.bidirectional, given.batch_first})
          .toTensorVector();
  at::Tensor loss = at::zeros({});
  for (const at::Tensor& result : results) loss = loss + (result * at::randn(result.sizes())).sum();
  leaves.insert(leaves.end(), weights.begin(), weights.end());
  for (const at::Tensor& gradient : torch::autograd::grad({loss}, leaves)) results.push_back(gradient);
  return results;
}

TEST(ScriptLstm, EqualsLibtorchs) {
  for (const ScriptLstmCase& given : {ScriptLstmCase{7, 32, 1, true, false, false},
                                      {1, 64, 2, true, false, true},
                                      {6, 5, 2, false, true, true},
                                      {4, 40, 3, true, true, false, 0.4},
                                      {4, 32, 2, true, false, true, 0.4},
                                      {4, 32, 2, true, false, true, 0, 8}}) {
    SCOPED_TRACE(given.width);
    const auto ours = lstm_results(given, true), expected = lstm_results(given, false);
    for (std::size_t i = 0; i < ours.size(); ++i) {
      ASSERT_EQ(ours[i].sizes(), expected[i].sizes()) << i;
      EXPECT_LE((ours[i] - expected[i]).norm().item<float>(), 1e-5F * expected[i].norm().item<float>()) << i;
    }
    // Other rounding shows whose layer has run.
    EXPECT_EQ(at::equal(ours[0], expected[0]), given.projection > 0);
  }
}

}  // namespace
}  // namespace gossamer
