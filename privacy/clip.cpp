#include "privacy/clip.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <limits>
#include <numeric>
#include <string>

#include "core/simd.h"

namespace gossamer {
namespace {

// What rounding a vector's floats once more can add to its norm, and more.
constexpr double kRounding = 0x1p-22;

double largest_of(std::span<const float> values) {
  double largest = 0;
  for (const float value : values) {
    const double size = std::abs(static_cast<double>(value));
    if (!(size <= largest)) largest = size;  // NaN stays
    if (std::isnan(largest)) break;
  }
  return largest;
}

// Several sums, so that the processor need not wait for each addition.
using LaneSums = std::array<double, 8>;
constexpr std::size_t kHalfLanes = std::tuple_size_v<LaneSums> / 2;
using HalfLanes = double __attribute__((vector_size(kHalfLanes * sizeof(double))));

template <bool kSquares>
GOSSAMER_MULTIVERSION void add_to_lanes(const float* values, std::size_t size, double* lanes) {
  HalfLanes low, high;
  std::memcpy(&low, lanes, sizeof low);
  std::memcpy(&high, lanes + kHalfLanes, sizeof high);
  std::size_t i = 0;
  for (; i + 2 * kHalfLanes <= size; i += 2 * kHalfLanes) {
    const float* const x = values + i;
    const HalfLanes a{x[0], x[1], x[2], x[3]}, b{x[4], x[5], x[6], x[7]};
    low += kSquares ? a * a : (a < 0 ? -a : a);
    high += kSquares ? b * b : (b < 0 ? -b : b);
  }
  std::memcpy(lanes, &low, sizeof low);
  std::memcpy(lanes + kHalfLanes, &high, sizeof high);
  for (; i < size; ++i) {
    const double v = values[i];
    lanes[0] += kSquares ? v * v : std::abs(v);
  }
}

template <bool kSquares>
double sum_in_lanes(std::span<const float> values) {
  LaneSums lanes{};
  add_to_lanes<kSquares>(values.data(), values.size(), lanes.data());
  return std::accumulate(lanes.begin(), lanes.end(), 0.0);
}

// The largest float that is not above it.
float float_below(double bound) {
  const auto near = static_cast<float>(bound);
  return static_cast<double>(near) <= bound ? near : std::nextafter(near, 0.0F);
}

}  // namespace

std::vector<std::size_t> layer_ends(const ParameterLayout& layout) {
  std::vector<std::size_t> ends;
  std::string previous;
  for (const TensorSpec& tensor : layout.tensors()) {
    if (tensor.role != TensorRole::parameter) continue;
    const std::string name = tensor.name.substr(0, tensor.name.rfind('.'));
    if (ends.empty() || name != previous) ends.push_back(0);
    ends.back() = tensor.offset + tensor.size;
    previous = name;
  }
  return ends;
}

double norm_for(NoiseKind noise, std::span<const float> values) {
  if (noise == NoiseKind::pure) return largest_of(values);
  return noise == NoiseKind::laplace ? sum_in_lanes<false>(values) : std::sqrt(sum_in_lanes<true>(values));
}

void RunningNorm::add(std::span<const float> range) {
  add_to_lanes<true>(range.data(), range.size(), lanes_.data());
}

double RunningNorm::result() const { return std::sqrt(std::accumulate(lanes_.begin(), lanes_.end(), 0.0)); }

double clip_to(NoiseKind noise, double bound, std::span<float> values) {
  const double norm = norm_for(noise, values);
  if (!std::isfinite(norm)) {
    std::ranges::fill(values, 0.0F);
  } else if (norm > bound && noise == NoiseKind::pure) {
    const float most = float_below(bound);
    for (float& value : values) value = std::clamp(value, -most, most);
  } else if (norm > bound) {
    const double factor = bound / norm * (1 - kRounding);
    if (factor >= static_cast<double>(std::numeric_limits<float>::min())) {
      const auto by = static_cast<float>(factor);
      for (float& value : values) value *= by;
    } else {  // a float has not enough bits left for so small a factor
      for (float& value : values) value = static_cast<float>(static_cast<double>(value) * factor);
    }
  }
  return norm;
}

void shrink(std::span<float> values, double factor) {
  if (factor == 1) return;
  const auto by = static_cast<float>(factor);
  for (float& value : values) value *= by;
}

void conceal(Update& update, std::size_t parameters) {
  update.info.weight = 1;
  update.info.train_loss = 0;
  update.info.samples = 0;
  update.info.notes = {};
  std::ranges::fill(std::span(update.values).subspan(parameters), 0.0F);
}

}  // namespace gossamer
