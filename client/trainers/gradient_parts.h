#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "core/layout.h"

// The stored form of GradientCompression, for code without libtorch.
namespace gossamer {

// Begins a memory whose stored form has changed, since its padded length may not tell.
inline constexpr float kMigratedMark = -0x1.5a5a5ap127F;

// A part of a tensor as a tensor of its own: so many rows, or a vector.
inline ParameterLayout layout_of_part(const TensorSpec& tensor, std::size_t count) {
  TensorSpec part = tensor;
  part.size = count;
  const std::size_t row = tensor.shape.empty() ? 1 : tensor.size / static_cast<std::size_t>(tensor.shape[0]);
  if (count != tensor.size) {
    part.cut_from = tensor.size;
    if (count % row == 0) {
      part.shape[0] = static_cast<std::int64_t>(count / row);
    } else {
      part.shape = {static_cast<std::int64_t>(count)};
    }
  }
  return ParameterLayout({std::move(part)});
}

}  // namespace gossamer
