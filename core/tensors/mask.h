#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "core/buffers.h"

namespace gossamer {

// Marks the floats of a model that training may change: one flag, 0 or 1, per float of its layout. Immutable.
class Mask {
 public:
  using Flags = std::vector<std::uint8_t>;
  explicit Mask(Flags flags);

  const Flags& flags() const noexcept { return flags_; }
  std::size_t kept() const noexcept { return kept_; }

  // Zeroes the values whose flag is 0.
  void clear_outside(std::span<float> values) const noexcept;
  // Copies the values whose flag is 0 from `from`.
  void restore_outside(std::span<float> values, std::span<const float> from) const noexcept;
  // Returns only the values whose flag is 1, in order.
  FloatBuffer pack(std::span<const float> values) const;
  // Reverses pack(), with zeros outside the mask.
  void unpack(std::span<const float> packed, std::span<float> values) const noexcept;

 private:
  Flags flags_;
  std::size_t kept_;
};

}  // namespace gossamer
