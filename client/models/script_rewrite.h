#pragma once

#include <memory>

namespace torch::jit {
struct Graph;
}

namespace gossamer {

// Returns a copy of a forward() whose convolutions and batch norms are those of script_operators.h, or null
// if it has no convolution. It computes the same up to the order of additions: images have their channels
// last only between operators that cannot tell.
std::shared_ptr<torch::jit::Graph> with_fast_layers(torch::jit::Graph& forward);

}  // namespace gossamer
