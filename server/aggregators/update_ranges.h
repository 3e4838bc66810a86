#pragma once

#include <algorithm>
#include <functional>
#include <span>

#include "core/byte_source.h"

namespace gossamer {

// The floats per range: whole blocks, so that blockwise sums have the same bits as over the whole vector.
inline constexpr std::size_t kRangeFloats = kPieceBytes / sizeof(float);

// A driver's function that moves bytes to disk if too many are in memory, and returns them as a ByteSource.
using Spill = std::function<SharedBytes(SharedBytes)>;

// A valid update that is decoded range by range, so that it is never in memory as a whole.
struct UpdateRanges {
  std::size_t size = 0;
  // Decodes the floats from index `begin` on into `values`. Throws RunError if a disk fails.
  std::function<void(std::size_t begin, std::span<float> values)> read;

  // Calls use(begin, values) for each range, in order.
  template <class Use>
  void for_each(const Use& use) const {
    FloatBuffer room;
    for (std::size_t begin = 0; begin < size; begin += kRangeFloats) {
      room.resize(std::min(kRangeFloats, size - begin));
      read(begin, room);
      use(begin, std::span<const float>(room));
    }
  }
};

}  // namespace gossamer
