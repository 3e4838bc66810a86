#pragma once

#include <algorithm>
#include <cmath>
#include <span>

namespace gossamer {

// Marks a gradient to which nothing was added; the optimizer then skips the tensor, as PyTorch's does. Adding
// any other number replaces the mark, +0 included, so it also works through a ring all-reduce.
inline constexpr float kNoGradient = -0.0F;

inline bool is_no_gradient_marker(std::span<const float> gradient) {
  return std::ranges::all_of(gradient, [](float value) { return value == 0 && std::signbit(value); });
}

}  // namespace gossamer
