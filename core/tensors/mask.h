#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "core/buffers.h"

namespace gossamer {

// Which floats of a model training may change: one flag, 0 or 1, per float of its layout. Immutable.
class Mask {
 public:
  using Flags = std::vector<std::uint8_t>;
  explicit Mask(Flags flags);

  const Flags& flags() const noexcept { return flags_; }
  std::size_t kept() const noexcept { return kept_; }

  // `values` is the part of a vector that begins at `offset`.
  void clear_outside(std::span<float> values, std::size_t offset = 0) const noexcept;
  // The others take whole vectors.
  void restore_outside(std::span<float> values, std::span<const float> from) const noexcept;
  // The kept values, side by side.
  FloatBuffer pack(std::span<const float> values) const;
  // The reverse, with zeros outside the mask.
  void unpack(std::span<const float> packed, std::span<float> values) const noexcept;

 private:
  Flags flags_;
  std::size_t kept_;
};

}  // namespace gossamer
