#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "compression/compressor.h"

// Stored runs of sync_sgd with compression.all_reduce = auto may have gathered a message per part of each
// tensor, and so have a residual per part.
namespace gossamer {

struct GatheredResiduals {
  std::vector<StatePiece> pieces;
  std::size_t floats = 0;
};

// Returns the layout of the parts' residuals. The weights at the offsets `factored` have none.
GatheredResiduals gathered_residuals(const Options& options, std::span<const TensorSpec> tensors,
                                     std::span<const std::size_t> factored, bool has_short_parts);

}  // namespace gossamer
