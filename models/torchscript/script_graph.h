#pragma once

#include <torch/csrc/jit/api/module.h>
#include <torch/csrc/jit/ir/ir.h>

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace gossamer {

// The name of an attribute of each module that comes from torch.export: a warning's text, possibly empty.
inline constexpr const char* kExportWarning = "_gossamer_export_warning";
inline bool was_exported(const torch::jit::Module& module) { return module.hasattr(kExportWarning); }
// The names of the attributes that list an exported module's guards. The first is absent if its list would be
// empty, and the second unless gossamer.torch.save() has written the file.
inline constexpr const char* kTrainingGuards = "_gossamer_training_guards";
inline constexpr const char* kEvaluationGuards = "_gossamer_evaluation_guards";
inline bool has_evaluation_graph(const torch::jit::Module& module) {
  return module.hasattr(kEvaluationGuards);
}

// Returns the block's nodes in execution order, including those inside branches and loops.
std::vector<torch::jit::Node*> all_nodes(torch::jit::Block* block);

// Returns the position of the input that has one of these names in the operator's schema.
std::optional<std::size_t> find_input_index(const torch::jit::Node* node,
                                            std::initializer_list<std::string_view> names);

// Returns whether the node is dropout, or contains it, with a probability that is not the constant 0.
bool applies_dropout(const torch::jit::Node* node);

// Returns the operator of script_operators.h that takes the node's place and draws from the stream of
// script_dropout.h, or null.
const char* dropout_replacement(const torch::jit::Node* node);

// The side effects of calling a module, as far as the code of forward() and its hooks shows them.
struct ScriptEffects {
  bool may_draw = false;         // it may draw random numbers
  bool needs_generator = false;  // it uses libtorch's generator even after the rewrite
  std::set<std::pair<const c10::Type*, std::string>> assigned;  // assigned attributes: class and name
};
ScriptEffects effects_of(const torch::jit::Module& module);

// Returns a function like `method` that runs `graph` instead.
std::unique_ptr<torch::jit::Function> with_graph(const torch::jit::Method& method,
                                                 std::shared_ptr<torch::jit::Graph> graph);

// Calls the module as Python's module(*inputs) does: its own hooks, with `forward` between them.
c10::IValue call_with_hooks(const torch::jit::Module& module, torch::jit::Function& forward,
                            std::vector<c10::IValue> inputs);

}  // namespace gossamer
