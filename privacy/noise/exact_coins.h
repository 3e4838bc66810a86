// Random choices with exact probabilities, in integer arithmetic (Canonne, Kamath, Steinke: "The discrete
// Gaussian for differential privacy", NeurIPS 2020, algorithm 1).
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "privacy/noise/noise_source.h"

namespace gossamer {

// Reads ahead from its source, which must outlive it, and wipes those bytes when destroyed. Not thread-safe.
class ExactCoins {
 public:
  __extension__ using Wide = unsigned __int128;

  explicit ExactCoins(NoiseSource& source) : source_(source) {}
  ~ExactCoins();
  ExactCoins(const ExactCoins&) = delete;
  ExactCoins& operator=(const ExactCoins&) = delete;

  std::uint32_t byte() {
    if (next_ == bytes_.size()) refill();
    return std::to_integer<std::uint32_t>(bytes_[next_++]);
  }

  std::uint32_t word() {
    std::uint32_t bits = 0;
    for (int i = 0; i < 4; ++i) bits = bits << 8U | byte();
    return bits;
  }

  // Returns a uniform integer in [0, bound), by Lemire's rejection. Requires bound > 0.
  std::uint32_t uniform_below(std::uint32_t bound) {
    for (;;) {
      const std::uint64_t product = std::uint64_t{word()} * bound;
      const auto low = static_cast<std::uint32_t>(product);
      if (low >= bound || low >= -bound % bound) return static_cast<std::uint32_t>(product >> 32U);
    }
  }

  // Returns true with probability numerator / denominator, by comparing with a uniform number whose digits
  // are drawn only as far as needed. Requires numerator <= denominator and 0 < denominator < 2^120.
  bool bernoulli(Wide numerator, Wide denominator) {
    for (;;) {
      const Wide target = numerator << 8U, drawn = denominator * byte();
      // Subtraction wraps if the digit is too high, so one rare branch covers the undecided case.
      numerator = target - drawn;
      if (numerator - 1 >= denominator - 1) return drawn < target;
    }
  }

  // Returns true with probability exp(-numerator / denominator). Requires denominator > 0.
  bool bernoulli_exp(Wide numerator, std::uint64_t denominator) {
    for (; numerator > denominator; numerator -= denominator) {
      if (!bernoulli_exp_of_fraction(1, 1)) return false;
    }
    return bernoulli_exp_of_fraction(numerator, denominator);
  }

 private:
  bool bernoulli_exp_of_fraction(Wide numerator, std::uint64_t denominator) {
    bool odd = true;
    for (Wide multiple = denominator; bernoulli(numerator, multiple); multiple += denominator) odd = !odd;
    return odd;
  }

  void refill();

  NoiseSource& source_;
  std::array<std::byte, 4096> bytes_{};
  std::size_t next_ = bytes_.size();
};

}  // namespace gossamer
