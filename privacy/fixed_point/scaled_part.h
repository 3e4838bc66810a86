// One tensor in a secure sum without noise (docs/internals/distributed_noise.md#without-noise).
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "core/rng.h"
#include "privacy/fixed_point/round_encoding.h"

namespace gossamer {

// Encodes one tensor. Each client adds its weighted values, their largest magnitude and a sketch of its
// rounding errors. The summed magnitudes tell whether the values may have overflowed, and the summed sketches
// how far the sum is from the exact one. Immutable.
class ScaledPart {
 public:
  // The most totals in a sketch. A tensor of up to this many values has one total per value.
  static constexpr std::size_t kSketchSize = 16;
  // The mean of the secret factor, from 1 to 2, by which a client multiplies its largest magnitude.
  // Otherwise, for a single value, the sum of magnitudes would reveal the positive and negative summands
  // separately.
  static constexpr double kMeanBlur = 1.5;

  // `bits` is the width of a value, unless bound.is_wide. Requires bound.most > 0.
  ScaledPart(std::size_t size, SumBound bound, unsigned bits, std::uint32_t clients);

  static std::size_t count_of_totals(std::size_t size, bool is_wide) noexcept;

  // Appends the tensor to `update`. The server must not know `draws`. Throws RunError on a non-finite value.
  void encode(std::span<const float> values, double weight, Rng& draws, EncodedUpdate& update) const;

  struct Sum {
    double peaks = 0;              // the sum of the clients' largest weighted magnitudes, raised (kMeanBlur)
    std::vector<double> values{};  // the summed values; empty if all zero, or out of range
    double error = 0;              // the error relative to the values' norm; at most 1
  };
  // Reads this tensor's sum off the front of both spans. Returns nothing if honest clients cannot give it.
  std::optional<Sum> read_sum(std::span<const std::uint32_t>& values,
                              std::span<const std::uint64_t>& totals) const;

 private:
  std::size_t size_;
  SumBound bound_;
  unsigned bits_;
  double units_;  // the integer units that stand for bound_.most
  std::uint32_t clients_;
};

}  // namespace gossamer
