#pragma once

#include <torch/csrc/jit/ir/ir.h>

#include <string>
#include <unordered_map>
#include <vector>

#include "models/exported/exported_program.h"

// Maps a graph's values to the stored tensors that they hold.
namespace gossamer::exported {

using StoredTensorByValue = std::unordered_map<const torch::jit::Value*, const Tensor*>;

// Adapts an exported graph, which records one mode and the exporting machine's memory layouts, to training
// and evaluation here. Throws Refusal.
void adapt_exported_graph(torch::jit::Graph& graph, const StoredTensorByValue& stored);

// Returns the ways in which the module will behave differently than in PyTorch, each a clause with the module
// as its subject. Pass the same graph twice if the file has only one.
std::vector<std::string> differences_from_pytorch(torch::jit::Graph& training, torch::jit::Graph& evaluation,
                                                  const StoredTensorByValue& stored);

}  // namespace gossamer::exported
