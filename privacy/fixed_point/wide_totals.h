#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace gossamer {

// Fixed point for numbers whose size is not known beforehand. A number takes `digits` totals of a secure sum,
// with 48 bits in each and the point in the middle: three digits hold magnitudes below 2^72, in units of
// 2^-72. Sums of up to 2^15 numbers are exact in any order. There is no noise.
struct WideTotals {
  std::size_t digits = 3;

  // Appends the value's digits. If it is out of range or not a number, appends zeros and returns false.
  bool append(long double value, std::vector<std::uint64_t>& totals) const;
  // Reads a sum from the front of `totals` and removes it. Requires at least `digits` totals.
  long double read_sum(std::span<const std::uint64_t>& totals) const;
};

}  // namespace gossamer
