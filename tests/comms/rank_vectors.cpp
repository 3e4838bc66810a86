#include "tests/comms/rank_vectors.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>

#include "core/simd.h"

namespace gossamer {

GOSSAMER_MULTIVERSION void fill_vector_of(Rank rank, std::size_t first, int round, std::span<float> values) {
  for (std::size_t i = 0; i < values.size(); ++i) {
    std::uint64_t bits = (first + i + 1) * 0x9E3779B97F4A7C15U +
                         (static_cast<std::uint64_t>(rank) + 1) * 0xD1B54A32D192ED03U +
                         static_cast<std::uint64_t>(round) * 0x8CB92BA72F3D8DD7U;
    bits = (bits ^ (bits >> 29U)) * 0xBF58476D1CE4E5B9U;
    bits ^= bits >> 32U;
    const float mantissa = static_cast<float>(static_cast<int>(bits >> 40U)) * 0x1p-24F - 0.5F;
    values[i] = mantissa * static_cast<float>(1 << (static_cast<unsigned>(bits) & 15U));
  }
}

GOSSAMER_MULTIVERSION std::size_t first_wrong_sum(std::span<const float> sum, int world_size, int round) {
  constexpr std::size_t kBlock = 256;
  for (std::size_t first = 0; first < sum.size(); first += kBlock) {
    std::array<float, kBlock> own{};
    std::array<double, kBlock> exact{}, magnitude{};
    for (Rank rank = 0; rank < world_size; ++rank) {
      fill_vector_of(rank, first, round, own);
      for (std::size_t i = 0; i < kBlock; ++i) {
        exact[i] += own[i];
        magnitude[i] += std::fabs(own[i]);
      }
    }
    for (std::size_t i = 0; i < std::min(kBlock, sum.size() - first); ++i) {
      if (!(std::fabs(sum[first + i] - exact[i]) <= world_size * 0x1p-24 * magnitude[i])) return first + i;
    }
  }
  return sum.size();
}

}  // namespace gossamer
