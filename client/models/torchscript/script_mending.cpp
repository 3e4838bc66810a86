#include "client/models/torchscript/script_mending.h"

#include <torch/csrc/jit/ir/constants.h>

#include "client/models/torchscript/script_graph.h"

namespace gossamer {
namespace {

bool make_gradient_dense(torch::jit::Node* node) {
  const auto flag = input_named(node, {"sparse", "sparse_grad"});
  if (!flag || node->input(*flag)->type()->kind() != c10::TypeKind::BoolType ||
      !torch::jit::constant_as<bool>(node->input(*flag)).value_or(true))
    return false;
  const torch::jit::WithInsertPoint before(node);
  node->replaceInput(*flag, node->owningGraph()->insertConstant(false));
  return true;
}

bool is_in_attention_layer(const torch::jit::Node* node) {
  const auto source = node->sourceRange().source();
  if (!source || !source->filename()) return false;
  const std::string& file = *source->filename();
  return file.find("torch/nn/modules/transformer") != std::string::npos ||
         file.find("torch/nn/modules/activation") != std::string::npos;
}

// These layers ask for autocast for no other purpose, in every version of PyTorch.
bool avoid_fused_inference(torch::jit::Node* node) {
  if (std::string_view(node->kind().toQualString()) != "aten::is_autocast_enabled" ||
      !is_in_attention_layer(node))
    return false;
  const torch::jit::WithInsertPoint before(node);
  node->output()->replaceAllUsesWith(node->owningGraph()->insertConstant(true));
  node->destroy();
  return true;
}

}  // namespace

bool mend_operators(torch::jit::Graph& graph) {
  bool changed = false;
  for (torch::jit::Node* node : nodes_in(graph.block())) {
    if (make_gradient_dense(node) || avoid_fused_inference(node)) changed = true;
  }
  return changed;
}

}  // namespace gossamer
