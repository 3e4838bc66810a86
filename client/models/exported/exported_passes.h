#pragma once

#include <torch/csrc/jit/ir/ir.h>

#include <unordered_map>

#include "client/models/exported/exported_program.h"

// An exported graph records one pass, in one mode, with the memory layouts of the exporting machine.
namespace gossamer::exported {

using StoredValues = std::unordered_map<const torch::jit::Value*, const Tensor*>;

// Lets the graph serve for training and evaluation here. Throws Refusal.
void generalize(torch::jit::Graph& graph, const StoredValues& stored);

// Returns whether dropout or a norm is in evaluation mode although it is not frozen. Files do not state a
// mode.
bool trains_in_evaluation_mode(torch::jit::Graph& graph, const StoredValues& stored);

}  // namespace gossamer::exported
