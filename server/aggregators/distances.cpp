#include "server/aggregators/distances.h"

#include <algorithm>
#include <array>
#include <cmath>

#include "core/simd.h"

namespace gossamer {
namespace {

constexpr std::size_t kPartFloats = 2048;  // floats per part, so that 100 updates' parts fit the L2 cache
constexpr std::size_t kLanes = 32;
static_assert(kRangeFloats % kPartFloats == 0);

// Returns the squared distance of up to kPartFloats floats. Fixed lanes give the same bits on all machines.
GOSSAMER_MULTIVERSION
double block_distance(const float* a, const float* b, std::size_t size) {
  std::array<float, kLanes> sums{};
  std::size_t i = 0;
  for (; i + kLanes <= size; i += kLanes) {
    for (std::size_t lane = 0; lane < kLanes; ++lane) {
      const float difference = a[i + lane] - b[i + lane];
      sums[lane] += difference * difference;
    }
  }
  for (std::size_t lane = 0; i < size; ++i, ++lane) {
    const float difference = a[i] - b[i];
    sums[lane] += difference * difference;
  }
  double sum = 0;
  for (const float lane : sums) sum += static_cast<double>(lane);
  return sum;
}

}  // namespace

double squared_distance(std::span<const float> a, std::span<const float> b, double sum) {
  for (std::size_t begin = 0; begin < a.size(); begin += kPartFloats)
    sum += block_distance(&a[begin], &b[begin], std::min(kPartFloats, a.size() - begin));
  return sum;
}

std::vector<double> squared_distances(RoundUpdates updates, std::vector<double> distances) {
  const std::size_t count = updates.size(), size = updates.front().size();
  distances.resize(count * count);
  for (std::size_t begin = 0; begin < size; begin += kPartFloats) {
    const std::size_t width = std::min(kPartFloats, size - begin);
    for (std::size_t i = 0; i < count; ++i) {
      for (std::size_t j = 0; j < i; ++j)
        distances[i * count + j] += block_distance(&updates[i][begin], &updates[j][begin], width);
    }
  }
  for (std::size_t i = 0; i < count; ++i) {
    for (std::size_t j = 0; j < i; ++j) distances[j * count + i] = distances[i * count + j];
  }
  return distances;
}

double median_distance(std::vector<double> distances) {
  const auto middle = distances.begin() + static_cast<std::ptrdiff_t>((distances.size() - 1) / 2);
  std::ranges::nth_element(distances, middle);
  return *middle;
}

}  // namespace gossamer
