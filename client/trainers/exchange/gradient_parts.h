#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "core/layout.h"

namespace gossamer {

// Returns the layout of `count` floats of a tensor: whole rows if they divide evenly, or else a vector.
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
