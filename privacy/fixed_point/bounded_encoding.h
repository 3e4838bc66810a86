// Fixed point for a secure sum without noise: the sum cannot overflow.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "privacy/fixed_point/random_rotation.h"
#include "privacy/noise/noise_source.h"

namespace gossamer {

struct BoundedSettings {
  unsigned bits = 32;
  std::uint64_t clients = 1;      // most summands
  double bound = 1;               // values are clamped to +-bound, after the rotation if there is one
  std::uint64_t most_weight = 1;  // larger weights are capped
  std::optional<double> scale{};  // integer units per 1; by default the largest that cannot overflow
  bool nearest = false;           // round to the nearest integer, which loses small values, and not at random
};

struct BoundedUpdate {
  std::vector<std::uint32_t> residues;
  std::uint64_t weight = 0;  // after the cap; to be summed securely too (total_encoding.h)
  std::size_t clamped = 0;   // values beyond the bound; depends on the data, so never sent unmasked
};

// Immutable.
class BoundedEncoding {
 public:
  // Throws ConfigError if a setting is out of range, unless clients * ceil(scale * most_weight * bound) <
  // 2^(bits-1), or if `nearest` is set and scale * bound < 128.
  explicit BoundedEncoding(const BoundedSettings& settings);

  double scale() const noexcept { return scale_; }

  // Rounds scale * weight * value. Throws RunError if a value is not finite.
  BoundedUpdate encode(std::span<const float> values, std::uint64_t weight, NoiseSource& rounding,
                       const RandomRotation* rotation = nullptr) const;

  // The weighted mean. Returns nothing if the total weight is 0.
  std::optional<std::vector<float>> decode(std::span<const std::uint32_t> sum, std::uint64_t total_weight,
                                           const RandomRotation* rotation = nullptr) const;

 private:
  BoundedSettings settings_;
  double scale_;
  double most_units_;  // that one client may add to a value
};

}  // namespace gossamer
