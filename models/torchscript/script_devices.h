#pragma once

#include <c10/core/Device.h>
#include <torch/csrc/jit/ir/ir.h>

namespace gossamer {

// Rewrites an inlined graph to keep and create its tensors on `device`. A trace names the device that it was
// recorded on, and a script may name any. Returns whether the graph has changed.
bool move_graph_to_device(torch::jit::Graph& graph, at::Device device);

}  // namespace gossamer
