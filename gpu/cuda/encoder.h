#pragma once

#include <cstddef>
#include <memory>

#include "compression/gpu_encoder.h"
#include "core/options.h"

namespace gossamer::cuda {

// The encoder of compression.up, for pieces of so many floats at most. Null where there are no kernels for
// that method with that memory. The floats are on the calling thread's device. Throws RunError where there is
// none.
std::unique_ptr<GpuEncoder> make_encoder(const Options& options, std::size_t most_floats);

// Returns whether there are kernels for compression.up. It needs no GPU.
bool has_kernels(const Options& options);

// Runs an empty kernel on the calling thread's GPU. Throws RunError if the build has no code for that GPU, or
// its driver is too old.
void try_kernels();

// Makes this GPU the calling thread's. An encoder stays with the GPU that it was made on, in any thread.
void use_device(int index);

}  // namespace gossamer::cuda
