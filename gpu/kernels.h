#pragma once

#include <cstddef>
#include <memory>
#include <span>

#include "compression/gpu_encoder.h"
#include "core/floats.h"
#include "core/options.h"

// The kernels of cuda/, for code that is also built without nvcc. `gpu` is a GPU's number.
namespace gossamer {

// Returns whether this build has kernels for compression.up.
bool has_compression_kernels(const Options& options);

// Returns an encoder for updates of so many floats. Null without kernels, and with a warning if this GPU
// cannot run them.
std::unique_ptr<GpuEncoder> make_gpu_encoder(const Options& options, int gpu, std::size_t floats);

// Queues a formula's kernel in the default stream. Throws std::runtime_error with CUDA's words.
using FormulaKernels = void (*)(int gpu, const Formula& formula, std::span<float* const> operands,
                                std::size_t count);
// Null in a build without nvcc.
FormulaKernels formula_kernels();

}  // namespace gossamer
