// Signed integers as residues modulo 2^bits, the form in which a secure sum adds them.
#pragma once

#include <cmath>
#include <cstdint>
#include <span>
#include <vector>

#include "privacy/fixed_point/random_rotation.h"
#include "privacy/noise/exact_coins.h"

namespace gossamer {

// Throws ConfigError unless the functions below accept this width.
void check_residue_bits(unsigned bits);

inline std::uint32_t residue_of(std::int64_t value, unsigned bits) noexcept {
  return static_cast<std::uint32_t>(value) & (~std::uint32_t{0} >> (32 - bits));
}

// Returns the integer in [-2^(bits-1), 2^(bits-1)) with this residue. Higher bits are ignored.
inline std::int32_t centred_residue(std::uint32_t residue, unsigned bits) noexcept {
  return static_cast<std::int32_t>(residue << (32 - bits)) >> (32 - bits);
}

// Rounds without bias: up with the probability of the fraction (to 2^-32). Integers are unchanged.
inline std::int64_t round_at_random(double value, ExactCoins& coins) {
  const double lower = std::floor(value);
  return static_cast<std::int64_t>(lower) + (coins.word() < (value - lower) * 0x1p32 ? 1 : 0);
}

// Converts a sum of residues to floats: centres it, undoes the rotation unless it is null, and divides.
std::vector<float> decode_residues(std::span<const std::uint32_t> sum, unsigned bits,
                                   const RandomRotation* rotation, double divisor);

}  // namespace gossamer
