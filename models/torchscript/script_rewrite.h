#pragma once

#include <c10/core/Device.h>

#include <memory>

namespace torch::jit {
struct Graph;
}

namespace gossamer {

// Returns a copy of a forward() whose convolutions with their norms, dense layers and attention are those of
// script_operators.h, or null if it has none. It computes the same up to the order of additions: images and
// their gradients have their channels last only between operators that cannot tell. Includes
// with_safe_gradients().
std::shared_ptr<torch::jit::Graph> with_fast_layers(torch::jit::Graph& forward);

// Returns a copy of a forward() that gives contiguous gradients to the operators that libtorch differentiates
// wrongly with others, without sparse gradients and fused inference, and with the dropout of
// script_dropout.h. Null if nothing has to change.
std::shared_ptr<torch::jit::Graph> with_safe_gradients(torch::jit::Graph& forward);

// Returns a copy of a method that works on this device. Dropout stays libtorch's.
std::shared_ptr<torch::jit::Graph> for_device(torch::jit::Graph& method, c10::Device device);

}  // namespace gossamer
