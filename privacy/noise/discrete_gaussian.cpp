#include "privacy/noise/discrete_gaussian.h"

#include <bit>
#include <cmath>
#include <stdexcept>

#include "core/text/text.h"

namespace gossamer {

DiscreteGaussian::DiscreteGaussian(double sigma) {
  if (!(sigma >= kLeast && sigma <= kMost))
    throw std::logic_error("discrete Gaussian: sigma = " + shortest(sigma) + "; expected " +
                           shortest(kLeast) + " to " + shortest(kMost));
  laplace_scale_ = static_cast<std::uint32_t>(sigma) + 1;
  shift_ = 30 - static_cast<unsigned>(std::bit_width(laplace_scale_));
  peak_ = static_cast<std::uint64_t>(
      std::ceil(std::ldexp(sigma * sigma / laplace_scale_, static_cast<int>(shift_))));
}

double DiscreteGaussian::sigma_squared() const noexcept {
  return std::ldexp(static_cast<double>(peak_ * laplace_scale_), -static_cast<int>(shift_));
}

std::int64_t DiscreteGaussian::draw(ExactCoins& coins) const {
  const std::uint64_t denominator = (peak_ * laplace_scale_) << (shift_ + 1);
  for (;;) {
    // A discrete Laplace proposal. The shift below would overflow after 2^34 successes in a row.
    std::uint64_t magnitude = coins.uniform_below(laplace_scale_);
    if (!coins.bernoulli_exp(magnitude, laplace_scale_)) continue;
    while (coins.bernoulli_exp(1, 1)) magnitude += laplace_scale_;
    const bool negative = (coins.byte() & 1U) != 0;
    if (negative && magnitude == 0) continue;

    // Accept with exp(-(magnitude - sigma^2 / scale)^2 / (2 sigma^2)).
    const std::uint64_t shifted = magnitude << shift_;
    const ExactCoins::Wide distance = shifted > peak_ ? shifted - peak_ : peak_ - shifted;
    if (!coins.bernoulli_exp(distance * distance, denominator)) continue;
    return negative ? -static_cast<std::int64_t>(magnitude) : static_cast<std::int64_t>(magnitude);
  }
}

}  // namespace gossamer
