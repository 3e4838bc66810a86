#pragma once

#include <span>

#include "core/layout.h"
#include "core/result.h"
#include "core/tensors/mask.h"

namespace gossamer {

// A tensor as a matrix of its first axis by the others: the rows and columns that keep any value.
struct KeptLines {
  KeptLines(const TensorSpec& tensor, const Mask::Flags& flags);

  Mask::Flags rows, columns;
  std::size_t kept_rows = 0, kept_columns = 0, kept_values = 0;

  // As after the pruning of filters.
  bool is_matrix() const noexcept { return kept_values == kept_rows * kept_columns; }
};

// The bytes of a mask (docs/internals/wire_format.md). Each tensor keeps a value at least, and all of them
// unless it travels.
ByteBuffer encode_mask(const ParameterLayout& layout, const Mask& mask);
// The bytes are untrusted.
Result<Mask> decode_mask(const ParameterLayout& layout, std::span<const std::byte> bytes);

}  // namespace gossamer
