#include "core/tensors/mask.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "core/simd.h"

namespace gossamer {
namespace {

// Returns flag ? kept : other by bit masks: compilers vectorise no such choice, and branches mispredict.
inline float select_by_flag(std::uint8_t flag, float kept, float other) {
  const std::uint32_t bits = 0U - flag;
  return std::bit_cast<float>((std::bit_cast<std::uint32_t>(kept) & bits) |
                              (std::bit_cast<std::uint32_t>(other) & ~bits));
}

GOSSAMER_MULTIVERSION
void clear_unflagged(const std::uint8_t* flags, float* __restrict values, std::size_t count) {
  for (std::size_t i = 0; i < count; ++i) values[i] = select_by_flag(flags[i], values[i], 0);
}

GOSSAMER_MULTIVERSION
void restore_unflagged(const std::uint8_t* flags, const float* from, float* __restrict values,
                       std::size_t count) {
  for (std::size_t i = 0; i < count; ++i) values[i] = select_by_flag(flags[i], values[i], from[i]);
}

}  // namespace

Mask::Mask(Flags flags)
    : flags_(std::move(flags)), kept_(static_cast<std::size_t>(std::ranges::count(flags_, 1))) {}

void Mask::clear_outside(std::span<float> values) const noexcept {
  clear_unflagged(flags_.data(), values.data(), values.size());
}

void Mask::restore_outside(std::span<float> values, std::span<const float> from) const noexcept {
  restore_unflagged(flags_.data(), from.data(), values.data(), values.size());
}

FloatBuffer Mask::pack(std::span<const float> values) const {
  FloatBuffer packed(kept_);
  for (std::size_t i = 0, next = 0; next < kept_; next += flags_[i++]) packed[next] = values[i];
  return packed;
}

void Mask::unpack(std::span<const float> packed, std::span<float> values) const noexcept {
  std::size_t i = 0;
  for (std::size_t next = 0; next < kept_; next += flags_[i++])
    values[i] = select_by_flag(flags_[i], packed[next], 0);
  std::ranges::fill(values.subspan(i), 0.0F);
}

}  // namespace gossamer
