#pragma once

#include <span>

#include "core/layout.h"
#include "core/result.h"
#include "core/tensors/mask.h"

namespace gossamer {

// The rows and columns in which a mask keeps any value, with the tensor seen as first axis by other axes.
struct KeptRowsAndColumns {
  KeptRowsAndColumns(const TensorSpec& tensor, const Mask::Flags& flags);

  Mask::Flags rows, columns;
  std::size_t kept_rows = 0, kept_columns = 0, kept_values = 0;

  // Returns whether the kept values form a dense matrix, as after the pruning of filters.
  bool is_matrix() const noexcept { return kept_values == kept_rows * kept_columns; }
};

// Encodes a mask (docs/internals/wire_format.md). It must keep at least one value of each tensor, and all of
// a tensor that is never sent.
ByteBuffer encode_mask(const ParameterLayout& layout, const Mask& mask);
// Decodes and validates a mask from untrusted bytes.
Result<Mask> decode_mask(const ParameterLayout& layout, std::span<const std::byte> bytes);

}  // namespace gossamer
