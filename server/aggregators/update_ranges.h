#pragma once

#include <algorithm>
#include <functional>
#include <span>

#include "core/byte_source.h"

namespace gossamer {

// Sums over whole blocks of a range have the bits of sums over the whole vector.
inline constexpr std::size_t kRangeFloats = kPieceBytes / sizeof(float);

// Takes bytes out of memory if there are too many, and returns them as a ByteSource. A driver provides it.
using Spill = std::function<SharedBytes(SharedBytes)>;

// A valid update that is decoded range by range, so that it is never in memory as a whole.
struct UpdateRanges {
  std::size_t size = 0;
  // Writes the floats from `begin` on. Throws RunError if a disk fails.
  std::function<void(std::size_t begin, std::span<float> values)> read;

  // use(begin, values), in order.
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
