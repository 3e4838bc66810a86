#include "models/stages/script_sequence.h"

#include <torch/csrc/jit/api/function_impl.h>
#include <torch/csrc/jit/passes/dead_code_elimination.h>
#include <torch/torch.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <unordered_map>
#include <utility>

#include "models/torchscript/script_graph.h"

namespace gossamer {
namespace {

// Returns the dotted name of the attribute that a value reads; "" for the module itself.
std::optional<std::string> attribute_path(const torch::jit::Value* value) {
  const torch::jit::Node* const node = value->node();
  if (value == node->owningGraph()->inputs().front()) return "";
  if (node->kind() != c10::prim::GetAttr) return std::nullopt;
  const std::optional<std::string> owner = attribute_path(node->input(0));
  if (!owner) return std::nullopt;
  return (owner->empty() ? "" : *owner + '.') + node->s(c10::attr::name);
}

// Returns whether a value is a constant or an attribute, which every block can compute for itself.
bool is_constant_or_attribute(const torch::jit::Value* value) {
  return value->node()->kind() == c10::prim::Constant || attribute_path(value).has_value();
}

// Returns the name of the submodule whose forward() the node calls; otherwise empty.
std::string called_submodule(const torch::jit::Node* node) {
  if (node->kind() != c10::prim::CallMethod || !node->s(c10::attr::name).starts_with("forward")) return "";
  return attribute_path(node->input(0)).value_or("");
}

// Inlines one call of the module's other methods, or of a Sequential. Returns whether there was such a call.
bool inline_one_call(torch::jit::Graph& graph) {
  for (torch::jit::Node* node : all_nodes(graph.block())) {
    if (node->kind() != c10::prim::CallMethod) continue;
    const std::optional<std::string> path = attribute_path(node->input(0));
    const auto type = node->input(0)->type()->cast<c10::ClassType>();
    if (!path || !type || (!path->empty() && type->name()->name() != "Sequential")) continue;
    const auto callee = torch::jit::toGraphFunction(type->getMethod(node->s(c10::attr::name))).graph();
    const torch::jit::WithInsertPoint before(node);
    node->output()->replaceAllUsesWith(torch::jit::insertGraph(graph, *callee, node->inputs()).at(0));
    node->destroy();
    return true;
  }
  return false;
}

// Calls `use` for each input of the node and of the code inside it.
void for_each_use(torch::jit::Node* node,
                  const std::function<void(torch::jit::Node*, torch::jit::Value*)>& use) {
  for (torch::jit::Value* input : node->inputs()) use(node, input);
  for (torch::jit::Block* block : node->blocks()) {
    for (torch::jit::Node* inner : block->nodes()) for_each_use(inner, use);
    for_each_use(block->return_node(), use);
  }
}

void record_uses(torch::jit::Node* node, ScriptSequence::Link& link) {
  for_each_use(node, [&](torch::jit::Node* user, torch::jit::Value* value) {
    std::optional<std::string> path = attribute_path(value);
    if (!path || user->kind() == c10::prim::GetAttr) return;
    if (user->kind() == c10::prim::SetAttr && value == user->input(0))
      *path += (path->empty() ? "" : ".") + user->s(c10::attr::name);
    link.uses.push_back(*path);
  });
}

}  // namespace

bool ScriptSequence::Link::has_use_of(const std::string& attribute) const {
  return std::ranges::any_of(uses, [&](const std::string& path) {
    return path.empty() || attribute == path || attribute.starts_with(path + '.');
  });
}

ScriptSequence::ScriptSequence(const torch::jit::Module& module)
    : schema_(module.get_method("forward").function().getSchema()),
      graph_(module.get_method("forward").graph()->copy()) {
  while (inline_one_call(*graph_)) {
  }
  for (torch::jit::Node* node : graph_->nodes()) nodes_.push_back(node);
  find_links();
}

void ScriptSequence::find_links() {
  std::unordered_map<const torch::jit::Value*, std::size_t> last_use;
  std::size_t last_call = 0;
  for (std::size_t i = 0; i <= nodes_.size(); ++i) {
    torch::jit::Node* const node = i < nodes_.size() ? nodes_[i] : graph_->return_node();
    for_each_use(node, [&](torch::jit::Node*, torch::jit::Value* value) { last_use[value] = i; });
    if (!called_submodule(node).empty()) last_call = i;
  }
  std::vector<torch::jit::Value*> live(graph_->inputs().begin(), graph_->inputs().end());
  borders_.push_back({0, nullptr});
  Link link;
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    record_uses(nodes_[i], link);
    live.insert(live.end(), nodes_[i]->outputs().begin(), nodes_[i]->outputs().end());
    std::erase_if(live, [&](torch::jit::Value* value) {
      return last_use[value] <= i || is_constant_or_attribute(value);
    });
    if (const std::string part = called_submodule(nodes_[i]); !part.empty()) {
      link.calls.push_back(part);
      // Only a submodule's first call names a block after it, so that the blocks' names are unique.
      link.name = !std::ranges::contains(links_, part, &Link::name) ? part : link.name;
    }
    if (link.name.empty() || i >= last_call || live.size() != 1 ||
        !live.front()->type()->cast<c10::TensorType>())
      continue;
    links_.push_back(std::exchange(link, {}));
    borders_.push_back({i + 1, live.front()});
  }
  record_uses(graph_->return_node(), link);
  if (link.name.empty()) link.name = "output";
  links_.push_back(std::move(link));
  borders_.push_back({nodes_.size(), graph_->outputs().front()});
}

std::shared_ptr<torch::jit::Graph> ScriptSequence::graph(BlockRange blocks) const {
  const BlockBoundary &begin = borders_.at(blocks.first), &end = borders_.at(blocks.end);
  auto graph = std::make_shared<torch::jit::Graph>();
  std::unordered_map<torch::jit::Value*, torch::jit::Value*> copies;
  std::vector<torch::jit::Value*> inputs = graph_->inputs().vec();
  if (begin.value != nullptr) inputs = {inputs.front(), begin.value};
  for (torch::jit::Value* input : inputs) copies[input] = graph->addInput()->setType(input->type());

  std::function<torch::jit::Value*(torch::jit::Value*)> copy_of;
  const auto append = [&](torch::jit::Node* node) {
    torch::jit::Node* const copy = graph->appendNode(graph->createClone(node, copy_of));
    for (std::size_t i = 0; i < node->outputs().size(); ++i) copies[node->output(i)] = copy->output(i);
  };
  copy_of = [&](torch::jit::Value* value) {
    if (!copies.contains(value)) append(value->node());  // an earlier block's constant or attribute
    return copies.at(value);
  };
  for (std::size_t i = begin.node; i < end.node; ++i) append(nodes_[i]);
  graph->registerOutput(copy_of(end.value));
  // Removes unused attribute reads: a trace fetches all of its submodules first.
  torch::jit::EliminateDeadCode(graph);
  return graph;
}

c10::FunctionSchema ScriptSequence::schema(BlockRange blocks) const {
  const c10::Argument tensor("x", c10::TensorType::get());
  const c10::FunctionSchema taking =
      blocks.first == 0 ? schema_ : schema_.cloneWithArguments({schema_.arguments().front(), tensor});
  return blocks.end == links_.size() ? taking : taking.cloneWithReturns({tensor});
}

void restrict_to_blocks(const torch::jit::Module& module, BlockRange blocks) {
  const ScriptSequence sequence(module);
  const std::shared_ptr<torch::jit::Graph> kept = sequence.graph(blocks);
  const torch::jit::Method method = module.get_method("forward");
  torch::jit::Graph& graph = *method.graph();
  graph.eraseOutput(0);
  while (graph.nodes().begin() != graph.nodes().end()) graph.return_node()->prev()->destroy();
  while (!graph.inputs().empty()) graph.eraseInput(graph.inputs().size() - 1);
  graph.block()->cloneFrom(kept->block(), [](torch::jit::Value* value) { return value; });
  method.function().setSchema(sequence.schema(blocks));
}

}  // namespace gossamer
