#include "models/exported/exported_passes.h"

#include <torch/csrc/jit/ir/constants.h>

#include <algorithm>
#include <cmath>
#include <unordered_set>

#include "models/torchscript/script_graph.h"
#include "models/torchscript/script_modes.h"

namespace gossamer::exported {
namespace {

namespace jit = torch::jit;
using Values = std::unordered_set<const jit::Value*>;

bool returns_view(const jit::Node* node) {
  if (node->kind() == c10::prim::ListUnpack) return true;
  const c10::FunctionSchema* const schema = node->maybeSchema();
  return schema != nullptr && !schema->arguments().empty() && schema->arguments().front().alias_info();
}

// Returns the tensors that operators change, directly or through a view, except the statistics of norms.
Values written_values(jit::Graph& graph) {
  Values written;
  for (const jit::Node* node : graph.nodes()) {
    const c10::FunctionSchema* const schema = node->maybeSchema();
    if (schema == nullptr || node->kind() == c10::aten::detach_) continue;
    for (std::size_t i = 0; i < std::min(schema->arguments().size(), node->inputs().size()); ++i) {
      const auto& alias = schema->arguments()[i].alias_info();
      if (!alias || !alias->isWrite()) continue;
      for (const jit::Value* value = node->input(i);
           written.insert(value).second && returns_view(value->node());)
        value = value->node()->input(0);
    }
  }
  return written;
}

bool is_updated_statistic(const jit::Use& use) {
  const auto mode = find_input_index(use.user, {"training", "use_input_stats"});
  return mode && jit::constant_as<bool>(use.user->input(*mode)).value_or(true) &&
         find_input_index(use.user, {"running_mean"}) == use.offset;
}

// Keeps evaluation from changing a stored tensor. Refuses a changed constant, and assigns a written buffer to
// itself, since ScriptState gives each pass a copy of an assigned buffer.
void protect_from_evaluation(jit::Node* source, const Tensor& tensor, bool is_written) {
  if (tensor.role == Tensor::Role::constant &&
      (is_written || std::ranges::any_of(source->output()->uses(), is_updated_statistic)))
    throw Refusal("changes its tensor " + printable_name(tensor.name) +
                  ", which is not in its state_dict; make it a persistent buffer");
  if (is_written && tensor.role == Tensor::Role::buffer && !tensor.name.ends_with("num_batches_tracked"))
    source->owningGraph()
        ->createSetAttr(source->input(), source->s(c10::attr::name), source->output())
        ->insertAfter(source);
}

// Makes stochastic depth follow the training mode: its mask, bernoulli_(p).div_(p), is dropout of ones.
void make_mask_follow_mode(jit::Node* division) {
  jit::Node* const draw = division->input(0)->node();
  if (draw->kind() != c10::aten::bernoulli_ || draw->output()->uses().size() != 1 ||
      division->inputs().size() != 2)
    return;
  const auto kept = jit::toIValue(draw->input(1)), divisor = jit::toIValue(division->input(1));
  if (!kept || !divisor || !kept->isDouble() || !divisor->isDouble() ||
      kept->toDouble() != divisor->toDouble())
    return;
  jit::Graph& graph = *division->owningGraph();
  const jit::WithInsertPoint before(draw);
  jit::Value* const ones = graph.insert(c10::aten::fill_, {draw->input(0), 1});
  division->output()->replaceAllUsesWith(
      graph.insert(c10::aten::dropout_, {ones, 1 - kept->toDouble(), true}));
  division->destroy();
  draw->destroy();
}

bool is_single_use_result_of(const jit::Value* value, std::initializer_list<c10::Symbol> sources) {
  return value->uses().size() == 1 && std::ranges::contains(sources, value->node()->kind());
}

// Returns a node's input as a number; NaN unless it is a constant.
double constant_input(const jit::Node* node, std::size_t input) {
  if (input >= node->inputs().size()) return std::nan("");
  const auto value = jit::toIValue(node->input(input));
  return value && (value->isDouble() || value->isInt()) ? value->toScalar().toDouble() : std::nan("");
}

// Returns the division node in mask / p, x / p * mask or x * mask / p; null if there is none.
jit::Node* find_mask_division(const jit::Value* mask, double divisor) {
  const auto [user, place] = mask->uses().front();
  std::vector<jit::Node*> nodes{user};
  if (user->kind() == c10::aten::mul && user->inputs().size() == 2) {
    if (is_single_use_result_of(user->input(1 - place), {c10::aten::div}))
      nodes.push_back(user->input(1 - place)->node());
    if (user->output()->uses().size() == 1) nodes.push_back(user->output()->uses().front().user);
  }
  const auto division = std::ranges::find_if(nodes, [&](const jit::Node* node) {
    return (node->kind() == c10::aten::div || node->kind() == c10::aten::div_) &&
           node->inputs().size() == 2 && constant_input(node, 1) == divisor;
  });
  return division == nodes.end() ? nullptr : *division;
}

// Makes stochastic depth of the form floor(rand() + p), with a division by p, follow the training mode.
void make_floor_follow_mode(jit::Node* floor) {
  if (!is_single_use_result_of(floor->input(0), {c10::aten::add, c10::aten::add_})) return;
  jit::Node *const sum = floor->input(0)->node(), *const draw = sum->input(0)->node();
  const double kept = constant_input(sum, 1);
  jit::Node* const division = find_mask_division(floor->output(), kept);
  if (division == nullptr || kept <= 0 || kept > 1 || constant_input(sum, 2) != 1 ||
      !is_single_use_result_of(sum->input(0), {c10::aten::rand, c10::aten::rand_like}) ||
      find_input_index(draw, {"generator"}))
    return;
  jit::Graph& graph = *floor->owningGraph();
  const jit::WithInsertPoint after(floor->next());
  jit::Node* const ones =
      draw->replaceWithNewSymbol(draw->kind() == c10::aten::rand ? c10::aten::ones : c10::aten::ones_like);
  floor->output()->replaceAllUsesWith(graph.insert(c10::aten::dropout, {ones->output(), 1 - kept, true}));
  const jit::WithInsertPoint before(division);
  division->replaceInput(1, graph.insertConstant(1.0));
  for (jit::Node* node : {floor, sum, draw}) node->destroy();
}

// Guesses whether a trained part was exported in evaluation mode. Frozen norms and frozen parts do not count.
bool trains_in_evaluation_mode(jit::Graph& graph, const StoredTensorByValue& stored) {
  Values trained;
  for (const auto& [value, tensor] : stored) {
    if (tensor->role == Tensor::Role::trained) trained.insert(value);
  }
  const auto is_trained = [&](const jit::Value* value) { return trained.contains(value); };
  for (const jit::Node* node : graph.nodes()) {
    if (std::ranges::none_of(node->inputs(), is_trained)) continue;
    trained.insert(node->outputs().begin(), node->outputs().end());
    if (constant_mode_of(node).value_or(true)) continue;
    const auto weight = find_input_index(node, {"weight"});
    if (!weight || node->input(*weight)->mustBeNone() || is_trained(node->input(*weight))) return true;
  }
  return false;
}

}  // namespace

void adapt_exported_graph(torch::jit::Graph& graph, const StoredTensorByValue& stored) {
  const Values written = written_values(graph);
  for (jit::Node* node : all_nodes(graph.block())) {
    if (node->outputs().size() != 1) continue;
    const bool is_written = written.contains(node->output());
    if (const auto tensor = stored.find(node->output()); tensor != stored.end()) {
      protect_from_evaluation(node, *tensor->second, is_written);
    } else if (node->kind() == c10::aten::div_) {
      make_mask_follow_mode(node);
    } else if (is_single_use_result_of(node->output(), {c10::aten::floor, c10::aten::floor_})) {
      make_floor_follow_mode(node);
    } else if (node->kind() == c10::aten::view && find_input_index(node, {"size"}) && !is_written) {
      // view() becomes reshape(): the exporter drops a contiguous() that was a no-op on its machine, but here
      // the tensor may have another layout, on which view() fails.
      node->replaceWithNewSymbol(c10::aten::reshape);
      node->destroy();
    }
  }
}

std::vector<std::string> differences_from_pytorch(torch::jit::Graph& training, torch::jit::Graph& evaluation,
                                                  const StoredTensorByValue& stored) {
  std::vector<std::string> clauses;
  if (trains_in_evaluation_mode(training, stored))
    clauses.emplace_back(
        "was exported in evaluation mode, wholly or in part, so dropout is always off there and norms keep "
        "their statistics (call train() before the export)");
  const std::vector<jit::Node*> nodes = all_nodes(evaluation.block());
  if (const auto update = std::ranges::find(nodes, c10::prim::SetAttr, &jit::Node::kind);
      update != nodes.end())
    clauses.push_back("updates its buffer " + (*update)->s(c10::attr::name) +
                      " in evaluation too, on a copy");
  return clauses;
}

}  // namespace gossamer::exported
