#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>

namespace gossamer {

// Calls take(i) for each i below `size` with probability q, rounded down to a multiple of 2^-64. `random`
// fills a span of words with uniform bits. Requires 0 < q <= 1.
template <class Random, class Take>
void poisson_sample(std::int64_t size, double q, const Random& random, const Take& take) {
  std::array<std::uint64_t, 4096> block{};
  const bool everybody = q == 1;
  const std::uint64_t below = everybody ? 0 : static_cast<std::uint64_t>(q * 0x1p64);
  for (std::int64_t i = 0; i < size;) {
    const auto words = std::span(block).first(std::min(block.size(), static_cast<std::size_t>(size - i)));
    random(words);
    for (const std::uint64_t word : words) {
      if (everybody || word < below) take(i);
      ++i;
    }
  }
}

}  // namespace gossamer
