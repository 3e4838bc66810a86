#include "client/models/torchscript/script_lstm.h"

#include <torch/library.h>
#include <torch/torch.h>

#include "client/models/kernels/lstm_layer.h"
#include "client/models/torchscript/script_graph.h"

namespace gossamer {
namespace {

std::tuple<at::Tensor, at::Tensor, at::Tensor> script_lstm(const at::Tensor& input, at::TensorList start,
                                                           at::TensorList weights, bool has_biases,
                                                           std::int64_t layers, double dropout, bool training,
                                                           bool bidirectional, bool batch_first) {
  const bool transposed = batch_first && input.dim() == 3;
  const LstmStack stack{transposed ? input.transpose(0, 1) : input,
                        start.vec(),
                        weights.vec(),
                        has_biases,
                        layers,
                        dropout,
                        training,
                        bidirectional};
  if (!stack.fits())
    return at::lstm(input, start, weights, has_biases, layers, dropout, training, bidirectional, batch_first);
  auto results = stack.run(lstm_direction);
  if (transposed) std::get<0>(results) = std::get<0>(results).transpose(0, 1);
  return results;
}

void register_script_lstm() {
  static const torch::Library registered = [] {
    torch::Library library(torch::Library::FRAGMENT, "gossamer", c10::nullopt, __FILE__, __LINE__);
    library.def(kScriptLstm, script_lstm);
    return library;
  }();
}

}  // namespace

bool replace_lstms(torch::jit::Graph& graph) {
  bool found = false;
  for (torch::jit::Node* node : nodes_in(graph.block())) {
    if (node->kind() != c10::aten::lstm || !input_named(node, {"batch_first"})) continue;
    register_script_lstm();
    torch::jit::Node* const fast =
        graph.create(c10::Symbol::fromQualString(kScriptLstm), node->inputs(), node->outputs().size());
    fast->insertBefore(node)->setSourceRange(node->sourceRange());
    node->replaceAllUsesWith(fast);
    node->destroy();
    found = true;
  }
  return found;
}

}  // namespace gossamer
