#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "compression/method.h"

namespace gossamer {

// Returns whether compression.one_bit.scales asks for the form of gradients.
bool has_matrix_scales(const Options& options);

// one_bit for pieces of this shape. In that form too, vectors and narrow matrices have blocks.
std::unique_ptr<Method> make_one_bit_matrix(const Options& options, std::span<const std::int64_t> shape);

// Adam learns better with less of the residual, and SGD with more (docs/internals/benchmarks.md).
inline constexpr float kMatrixResidualShare = 0.9F;

// Error feedback that adds only a share of the residual to the next message, and drops the rest.
std::unique_ptr<Method> make_fading_feedback(std::unique_ptr<Method> inner, float share);

}  // namespace gossamer
