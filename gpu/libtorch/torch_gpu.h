#pragma once

#include <ATen/core/Tensor.h>

#include <cstddef>

#include "core/floats.h"

// Floats on a GPU of libtorch, in its memory and its default stream.
namespace gossamer {

// Returns the process's Gpu of this device; null for the CPU.
Gpu* gpu_of(at::Device device);

// Returns a 1-D view of floats in any place, which does not keep them alive.
at::Tensor tensor_of(ConstFloats floats);

// Returns pinned memory, which libtorch keeps for later calls once its copies have ended.
at::Tensor pinned_floats(std::size_t count);

// Copies a tensor of the host to a device, without waiting for that. The CPU gets the tensor itself.
at::Tensor upload(const at::Tensor& tensor, at::Device device);

// Returns how many more floats the GPU's vectors and formulas have asked for at their peak, granted or not,
// than they hold now.
std::size_t floats_below_peak(at::Device device);

}  // namespace gossamer
