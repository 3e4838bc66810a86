#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "compression/compressor.h"

// Stored runs of sync_sgd with compression.all_reduce = auto may have gathered a message per part of each
// tensor, and so have a residual per part. The first float of a peer's residuals tells their format.
namespace gossamer {

// Begins the residuals of parts if short parts were compressed too. Without a mark they were not.
inline constexpr float kShortPartsMark = -0x1.5a5a5ap127F;
// Begins the residuals of buckets.
inline constexpr float kBucketsMark = -0x1.6b6b6cp127F;

struct GatheredResiduals {
  std::vector<StatePiece> pieces;
  std::size_t floats = 0;  // with the mark
};

// Returns the layout of the parts' residuals. The weights at the offsets `factored` have none.
GatheredResiduals gathered_residuals(const Options& options, std::span<const TensorSpec> tensors,
                                     std::span<const std::size_t> factored, bool has_short_parts);

}  // namespace gossamer
