#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "compression/method.h"
#include "core/options.h"

namespace gossamer {

// Returns whether compression.one_bit.scales asks for a scale per row and column, which suits gradients.
bool has_matrix_scales(const Options& options);

// Returns one_bit for pieces of this shape. Vectors and narrow matrices always have a scale per block.
std::unique_ptr<Method> make_one_bit_matrix(const Options& options, std::span<const std::int64_t> shape);

// The share of the residual to keep. Adam prefers less, and SGD more (docs/internals/benchmarks.md).
inline constexpr float kMatrixResidualShare = 0.9F;

// Wraps `inner` in error feedback that adds only `share` of the residual to the next message.
std::unique_ptr<Method> make_fading_feedback(std::unique_ptr<Method> inner, float share);

}  // namespace gossamer
