#include "models/torchscript/script_graph.h"

#include <torch/csrc/jit/api/function_impl.h>
#include <torch/csrc/jit/ir/constants.h>
#include <torch/csrc/jit/passes/inliner.h>
#include <torch/csrc/jit/runtime/graph_executor.h>

#include <algorithm>

#include "models/torchscript/script_operators.h"

namespace gossamer {
namespace {

bool may_use_rng(const torch::jit::Node* node) {
  // A call that is not inlined, as through an interface, may do anything.
  if (node->kind() == c10::prim::CallMethod || node->kind() == c10::prim::fork) return true;
  const std::string_view name = node->kind().toQualString();
  for (const std::string_view drawn : {"aten::rand", "aten::normal", "aten::bernoulli"}) {
    if (name.starts_with(drawn)) return true;
  }
  return find_input_index(node, {"generator"}) || applies_dropout(node) || name.contains("dropout");
}

void add_effects(torch::jit::Function& function, ScriptEffects& effects) {
  const auto graph = torch::jit::toGraphFunction(function).graph()->copy();
  torch::jit::Inline(*graph);
  for (const torch::jit::Node* node : all_nodes(graph->block())) {
    effects.may_draw = effects.may_draw || may_use_rng(node);
    if (may_use_rng(node) && (function.name() != "forward" || dropout_replacement(node) == nullptr))
      effects.needs_generator = true;
    if (node->kind() == c10::prim::SetAttr)
      effects.assigned.emplace(node->input(0)->type().get(), node->s(c10::attr::name));
  }
}

}  // namespace

std::vector<torch::jit::Node*> all_nodes(torch::jit::Block* block) {
  std::vector<torch::jit::Node*> nodes;
  for (torch::jit::Node* node : block->nodes()) {
    nodes.push_back(node);
    for (torch::jit::Block* inner : node->blocks())
      std::ranges::copy(all_nodes(inner), std::back_inserter(nodes));
  }
  return nodes;
}

std::optional<std::size_t> find_input_index(const torch::jit::Node* node,
                                            std::initializer_list<std::string_view> names) {
  const c10::FunctionSchema* const schema = node->kind().is_aten() ? node->maybeSchema() : nullptr;
  if (schema == nullptr) return std::nullopt;
  for (std::size_t i = 0; i < std::min(schema->arguments().size(), node->inputs().size()); ++i) {
    if (std::ranges::contains(names, std::string_view(schema->arguments()[i].name()))) return i;
  }
  return std::nullopt;
}

bool applies_dropout(const torch::jit::Node* node) {
  const bool is_dropout = std::string_view(node->kind().toQualString()).contains("dropout");
  const auto position =
      is_dropout ? find_input_index(node, {"p"}) : find_input_index(node, {"dropout", "dropout_p"});
  if (!position) return false;
  const auto probability = torch::jit::toIValue(node->input(*position));
  return !probability || !probability->isDouble() || probability->toDouble() != 0;
}

const char* dropout_replacement(const torch::jit::Node* node) {
  const std::string_view name = node->kind().toQualString();
  if (name == "aten::dropout") return kScriptDropout;
  if (name == "aten::dropout_") return kScriptDropoutInPlace;
  if (name == "aten::feature_dropout") return kScriptFeatureDropout;
  if (name == "aten::feature_dropout_") return kScriptFeatureDropoutInPlace;
  return name == "aten::scaled_dot_product_attention" && applies_dropout(node) ? kScriptAttention : nullptr;
}

ScriptEffects effects_of(const torch::jit::Module& module) {
  ScriptEffects effects;
  add_effects(module.get_method("forward").function(), effects);
  for (torch::jit::Function* hook : module.type()->getForwardPreHooks()) add_effects(*hook, effects);
  for (torch::jit::Function* hook : module.type()->getForwardHooks()) add_effects(*hook, effects);
  return effects;
}

std::unique_ptr<torch::jit::Function> with_graph(const torch::jit::Method& method,
                                                 std::shared_ptr<torch::jit::Graph> graph) {
  auto function = std::make_unique<torch::jit::GraphFunction>(method.name(), std::move(graph), nullptr);
  function->setSchema(method.function().getSchema());  // keeps the defaults of further arguments
  return function;
}

c10::IValue call_with_hooks(const torch::jit::Module& module, torch::jit::Function& forward,
                            std::vector<c10::IValue> inputs) {
  // The optimising executor rewrites a graph after its first runs, so that a result would depend on how often
  // this replica ran before. The flag is the calling thread's.
  const torch::jit::GraphOptimizerEnabledGuard plain_execution(false);
  // Restores the gradient mode, even if the module throws inside no_grad().
  const at::AutoGradMode restored(at::GradMode::is_enabled());
  const c10::IValue self = module._ivalue();
  const c10::ClassTypePtr type = module.type();
  for (torch::jit::Function* hook : type->getForwardPreHooks()) {
    const c10::IValue changed = (*hook)({self, c10::ivalue::Tuple::create(inputs)});
    if (changed.isTuple()) {
      inputs = changed.toTupleRef().elements().vec();
    } else if (!changed.isNone()) {
      inputs.assign(1, changed);
    }
  }
  std::vector<c10::IValue> stack = inputs;
  stack.insert(stack.begin(), self);
  c10::IValue output = forward(std::move(stack));
  for (torch::jit::Function* hook : type->getForwardHooks()) {
    c10::IValue changed = (*hook)({self, c10::ivalue::Tuple::create(inputs), output});
    if (!changed.isNone()) output = std::move(changed);
  }
  return output;
}

}  // namespace gossamer
