#pragma once

#include <cstdint>

namespace gossamer {

// Fixed point modulo 2^64 for a weight or a metric. Whole numbers and their sums are exact; other numbers are
// rounded to multiples of unit(), whose sum is exact in any order. There is no noise, so a run with an
// epsilon must not send these. Immutable.
class TotalEncoding {
 public:
  // Scales for up to `clients` numbers within +-bound. Throws ConfigError unless bound >= 1 and 1 <= clients
  // * bound < 2^53.
  TotalEncoding(std::uint64_t clients, double bound);

  // Returns the resolution: a power of two, at most 2^-9.
  double unit() const noexcept { return unit_; }

  // Returns the value in fixed point. Throws RunError if it is beyond the bound or not a number.
  std::uint64_t encode(double value) const;
  double decode(std::uint64_t sum) const noexcept;

 private:
  double bound_;
  double unit_;
};

}  // namespace gossamer
