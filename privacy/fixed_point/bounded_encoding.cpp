#include "privacy/fixed_point/bounded_encoding.h"

#include <algorithm>
#include <bit>
#include <string>

#include "core/error.h"
#include "core/simd.h"
#include "privacy/fixed_point/residues.h"

namespace gossamer {
namespace {

// Magnitudes are ordered as their bits are, with infinity and NaN at the top.
GOSSAMER_MULTIVERSION
VectorStatistics gather_statistics(const float* values, std::size_t count) {
  std::uint32_t peak = 0, sum = 0, parity = 0;
  for (std::size_t i = 0; i < count; ++i) {
    const auto bits = std::bit_cast<std::uint32_t>(values[i]);
    peak = std::max(peak, bits & 0x7FFFFFFFU);
    sum += bits;
    parity ^= bits;
  }
  return {std::bit_cast<float>(peak), std::uint64_t{sum} << 32U | parity};
}

// Rounds stochastically: adding 1.5 * 2^52 rounds to an integer and leaves it in the low bits. The dither
// stays 2^-17 inside +-1/2, so integers are unchanged and the product's error cannot exceed the bound.
GOSSAMER_MULTIVERSION
void round_with_dither(const float* __restrict values, std::size_t count, double factor, std::uint64_t key,
                       std::uint32_t mask, std::uint32_t* __restrict residues) {
  const auto low = static_cast<std::uint32_t>(key), high = static_cast<std::uint32_t>(key >> 32U);
  for (std::size_t i = 0; i < count; ++i) {
    std::uint32_t draw = (static_cast<std::uint32_t>(i) + low) * 0x9E3779B1U;
    draw = (draw ^ draw >> 16U ^ high) * 0x85EBCA6BU;
    draw = (draw ^ draw >> 13U) * 0xC2B2AE35U;
    const double dither = (static_cast<std::int32_t>(draw >> 16U) - 32767.5) * 0x1p-16;
    const double shifted = (factor * values[i] + dither) + 0x1.8p52;
    residues[i] = static_cast<std::uint32_t>(std::bit_cast<std::uint64_t>(shifted)) & mask;
  }
}

}  // namespace

VectorStatistics statistics_of_vector(std::span<const float> values) {
  return gather_statistics(values.data(), values.size());
}

BoundedEncoding::BoundedEncoding(unsigned bits, std::uint64_t clients, double bound) : bits_(bits) {
  check_residue_bits(bits);
  if (clients == 0 || units_per_client(bits, clients) == 0)
    throw ConfigError("clients = " + std::to_string(clients) + ": expected 1 to " +
                      std::to_string(units_per_client(bits, 1)) + " with " + std::to_string(bits) + " bits");
  scale_ = static_cast<double>(units_per_client(bits, clients)) / bound;
}

void BoundedEncoding::encode(std::span<const float> values, double weight, std::uint64_t key,
                             std::span<std::uint32_t> residues) const {
  round_with_dither(values.data(), values.size(), scale_ * weight, key, residue_of(-1, bits_),
                    residues.data());
}

}  // namespace gossamer
