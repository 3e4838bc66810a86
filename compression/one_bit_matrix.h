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

// The share of the residual to keep. Adam learns best with less, and SGD with more: 0.9 costs either at most
// 0.2 points against its best, whereas 0.5 costs SGD 1.4.
inline constexpr float kMatrixResidualShare = 0.9F;

// Wraps `inner` in error feedback that adds only `share` of the residual to the next message.
std::unique_ptr<Method> make_fading_feedback(std::unique_ptr<Method> inner, float share);

}  // namespace gossamer
