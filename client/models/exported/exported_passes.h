#pragma once

#include <torch/csrc/jit/ir/ir.h>

#include <string>
#include <unordered_map>
#include <vector>

#include "client/models/exported/exported_program.h"

// An exported graph records one pass, in one mode, with the memory layouts of the exporting machine.
namespace gossamer::exported {

using StoredValues = std::unordered_map<const torch::jit::Value*, const Tensor*>;

// Lets the graph serve for training and evaluation here. Throws Refusal.
void generalize(torch::jit::Graph& graph, const StoredValues& stored);

// What will differ from the module in PyTorch, each a clause with the module as its subject. The graphs are
// the same if the file has only one.
std::vector<std::string> surprises_in(torch::jit::Graph& training, torch::jit::Graph& evaluation,
                                      const StoredValues& stored);

}  // namespace gossamer::exported
