// Shamir, "How to share a secret" (1979).
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "privacy/secure_sum/bytes.h"

namespace gossamer::secure_sum {

// Shares `Width` elements of the field of a prime below 2^31, each by a polynomial of its own. No branch or
// address depends on a secret.
template <std::uint32_t Prime, std::size_t Width>
struct Shamir {
  static_assert(Prime < (1U << 31));
  using Elements = std::array<std::uint32_t, Width>;

  struct Point {
    std::uint32_t x;  // from 1 to Prime - 1: the secret lies at 0
    Elements y;
  };

  // Returns the share at x. The first coefficient is the secret, and their number is the threshold.
  static Elements evaluate(std::span<const Elements> coefficients, std::uint32_t x) noexcept {
    Elements y{};
    for (std::size_t power = coefficients.size(); power-- > 0;)
      for (std::size_t i = 0; i < Width; ++i) y[i] = multiply_add(y[i], x, coefficients[power][i]);
    return y;
  }

  // Recovers the secret by Lagrange's interpolation at 0. Requires distinct x.
  static Elements combine(std::span<const Point> points) noexcept {
    // The terms are added as fractions, so that one inversion serves all. Term j is y_j / (x_j prod (x_m -
    // x_j)), times the product of all x.
    Elements numerator{};
    std::uint32_t denominator = 1, product = 1;
    for (const Point& point : points) {
      std::uint32_t below = point.x;
      for (const Point& other : points)
        if (&other != &point)
          below = multiply_add(below, other.x > point.x ? other.x - point.x : other.x + Prime - point.x);
      for (std::size_t i = 0; i < Width; ++i)
        numerator[i] = multiply_add(numerator[i], below, std::uint64_t{point.y[i]} * denominator);
      denominator = multiply_add(denominator, below);
      product = multiply_add(product, point.x);
    }
    const std::uint32_t factor = multiply_add(product, inverse(denominator));
    for (std::uint32_t& element : numerator) element = multiply_add(element, factor);
    return numerator;
  }

 private:
  static std::uint32_t multiply_add(std::uint64_t a, std::uint64_t b, std::uint64_t c = 0) noexcept {
    return static_cast<std::uint32_t>((a * b + c) % Prime);
  }

  static std::uint32_t inverse(std::uint32_t value) noexcept {
    std::uint32_t result = 1;
    for (std::uint32_t exponent = Prime - 2; exponent > 0; exponent /= 2) {
      if (exponent % 2 == 1) result = multiply_add(result, value);
      value = multiply_add(value, value);
    }
    return result;
  }
};

// A secret is nine random elements, 279 bits; keys and seeds are its hashes.
inline constexpr std::uint32_t kPrime = (1U << 31) - 1;
using Sharing = Shamir<kPrime, 9>;
using Secret = Sharing::Elements;
using Share = Sharing::Elements;

// Draws a uniform secret from the operating system's randomness.
void draw_secret(Secret& secret);
// Returns the coefficients of a random polynomial for Sharing::evaluate(). Requires threshold >= 1.
WipedVector<Secret> draw_polynomial(const Secret& secret, std::size_t threshold);
bool is_in_field(const Share& share) noexcept;

}  // namespace gossamer::secure_sum
