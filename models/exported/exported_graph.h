#pragma once

#include <torch/csrc/jit/ir/ir.h>

#include <vector>

#include "models/exported/exported_program.h"

namespace gossamer::exported {

// Adds the program's inputs, calls and prediction to a graph, which then fails on inputs of other shapes than
// the exported ones. `variables` has the values of the program's tensors, and room for the others. Throws
// Refusal, or an error of libtorch for a damaged program.
void emit_program(const Program& program, std::vector<torch::jit::Value*> variables,
                  torch::jit::Graph& graph);

}  // namespace gossamer::exported
