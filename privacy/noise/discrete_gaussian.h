// The exact sampler of Canonne, Kamath and Steinke ("The discrete Gaussian for differential privacy", NeurIPS
// 2020, algorithms 2 and 3). No floating-point number takes part in a draw. Its time depends on the result.
#pragma once

#include <cstdint>

#include "privacy/noise/exact_coins.h"

namespace gossamer {

// A sampler with P(x) proportional to exp(-x^2 / (2 sigma^2)) on the integers. Immutable.
class DiscreteGaussian {
 public:
  static constexpr double kLeast = 0.5;
  static constexpr double kMost = 0x1p29;

  // Rounds sigma^2 up to a fraction, by less than 2^-26 of itself. Throws std::logic_error unless
  // kLeast <= sigma <= kMost.
  explicit DiscreteGaussian(double sigma);

  // Returns sigma^2 as the constructor has rounded it.
  double sigma_squared() const noexcept;

  std::int64_t draw(ExactCoins& coins) const;

 private:
  // sigma^2 = laplace_scale_ * peak_ / 2^shift_. In this form the probability of acceptance has a
  // denominator of at most 2^61.
  std::uint32_t laplace_scale_;
  unsigned shift_;
  std::uint64_t peak_;
};

}  // namespace gossamer
