#include "models/torchscript/script_modes.h"

#include <torch/csrc/jit/ir/constants.h>
#include <torch/csrc/jit/ir/ir.h>

#include "models/torchscript/script_graph.h"

namespace gossamer {
namespace {

std::optional<std::size_t> mode_input_index(const torch::jit::Node* node) {
  return find_input_index(node, {"train", "training", "use_input_stats"});
}

bool depends_on_mode(const torch::jit::Node* node) {
  if (const auto mean = find_input_index(node, {"running_mean"})) {
    // A norm without statistics of its own takes the batch's in both modes.
    const c10::Symbol source = node->input(*mean)->node()->kind();
    return source != c10::prim::Constant && !source.is_aten();
  }
  return applies_dropout(node) || std::string_view(node->kind().toQualString()).starts_with("aten::rrelu");
}

// Makes attention's dropout follow the mode: it has only a probability, which a trace records as in training.
void make_attention_follow_mode(torch::jit::Node* node) {
  const auto position = find_input_index(node, {"dropout_p"});
  if (!position || !applies_dropout(node) || node->input(*position)->node()->kind() != c10::prim::Constant)
    return;
  torch::jit::Graph& graph = *node->owningGraph();
  const torch::jit::WithInsertPoint before(node);
  torch::jit::Value* const mode = graph.insertGetAttr(graph.inputs().front(), "training");
  node->replaceInput(*position, graph.insert(c10::aten::mul, {node->input(*position),
                                                              graph.insert(c10::aten::Float, {mode})}));
}

// Replaces the constant modes in a traced submodule's methods; scripted code has none there, as it passes the
// mode to torch.nn.functional. Returns whether an operator is left in evaluation mode for good.
bool replace_traced_modes(const torch::jit::Module& part) {
  bool never_trains = false;
  for (const torch::jit::Method& method : part.get_methods()) {
    const auto graph = method.graph();
    for (torch::jit::Node* node : all_nodes(graph->block())) {
      make_attention_follow_mode(node);
      const std::optional<bool> trains = constant_mode_of(node);
      if (!trains) continue;
      if (*trains) {
        const torch::jit::WithInsertPoint before(node);
        node->replaceInput(*mode_input_index(node),
                           graph->insertGetAttr(graph->inputs().front(), "training"));
      } else {
        never_trains = true;
      }
    }
  }
  return never_trains;
}

bool has_trained_parameter(const torch::jit::Module& part) {
  for (const at::Tensor& parameter : part.parameters()) {
    if (parameter.requires_grad()) return true;
  }
  return false;
}

}  // namespace

std::optional<bool> constant_mode_of(const torch::jit::Node* node) {
  const auto flag = mode_input_index(node);
  if (!flag || !depends_on_mode(node)) return std::nullopt;
  const auto constant = torch::jit::toIValue(node->input(*flag));
  if (!constant || !constant->isBool()) return std::nullopt;
  return constant->toBool();
}

ScriptModes::ScriptModes(const torch::jit::Module& module) {
  const bool whole_trains = module.hasattr("training") && module.attr("training").toBool();
  bool never_trains = false;
  std::string trained_in_evaluation;
  for (const auto& part : module.named_modules()) {
    if (!part.value.hasattr("training")) continue;
    const bool training = part.value.attr("training").toBool(), trains = training || !whole_trains;
    parts_.push_back({part.value, training, trains});
    if (!has_evaluation_graph(module) && replace_traced_modes(part.value) && trains) never_trains = true;
    if (!trains && trained_in_evaluation.empty() && has_trained_parameter(part.value))
      trained_in_evaluation = part.name;
  }
  if (was_exported(module)) {
    if (!has_evaluation_graph(module))
      warnings_.emplace_back(
          "is an unchecked export, which loses any custom backward() and the other branch of `if "
          "self.training` "
          "(write it with gossamer.torch.save())");
    const std::string warning = module.attr(kExportWarning).toStringRef();
    if (!warning.empty()) warnings_.push_back(warning);
    return;
  }
  if (never_trains)
    warnings_.emplace_back(
        "was traced in evaluation mode, so its dropout is always off and its norms keep their statistics "
        "(trace it in training mode, or script it)");
  if (!trained_in_evaluation.empty())
    warnings_.push_back("trains its part '" + trained_in_evaluation +
                        "' in evaluation mode, as that part was saved (train() before saving changes this)");
}

void ScriptModes::set(bool training) const {
  for (const SubmoduleMode& part : parts_)
    part.module._ivalue()->setAttr("training", training && part.trains);
}

void ScriptModes::set_as_saved() const {
  for (const SubmoduleMode& part : parts_) part.module._ivalue()->setAttr("training", part.saved_training);
}

}  // namespace gossamer
