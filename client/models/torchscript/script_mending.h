#pragma once

#include <torch/csrc/jit/ir/ir.h>

namespace gossamer {

// Changes an inlined copy of forward() so that it can train here, with the same results: sparse gradients
// become dense, and PyTorch's attention layers do without their fused operators for inference, whose masks
// have another meaning in older versions of libtorch. Returns whether it has changed the graph.
bool mend_operators(torch::jit::Graph& graph);

}  // namespace gossamer
