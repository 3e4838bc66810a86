#include "core/tensors/value_range.h"

#include <algorithm>
#include <cmath>

namespace gossamer {
namespace {

// Keeps a scale away from 0, since an inference runtime multiplies scales and divides by the product.
float scale_away_from_zero(float scale) noexcept { return scale > 0 ? std::max(scale, 1e-12F) : 1; }

}  // namespace

bool ValueRange::is_sane() const noexcept { return low <= 0 && high >= 0 && std::isfinite(high - low); }

void ValueRange::widen(const ValueRange& other) noexcept {
  low = std::min(low, other.low);
  high = std::max(high, other.high);
}

int Grid::quantize(float value) const noexcept {
  return static_cast<int>(
      std::clamp(std::nearbyint(value / scale) + static_cast<float>(zero_point), 0.0F, float{kLastLevel}));
}

Grid grid_of(const ValueRange& range) noexcept {
  const float scale = scale_away_from_zero((range.high - range.low) / Grid::kLastLevel);
  return {scale, Grid{scale, 0}.quantize(-range.low)};
}

float weight_scale(float largest_magnitude) noexcept {
  return scale_away_from_zero(largest_magnitude / kMostWeight);
}

TensorSpec range_tensor(const std::string& value) {
  return {std::string(kRangePrefix) + value, {2}, 0, 2, TensorRole::companion};
}

std::span<const TensorSpec> range_tensors(const ParameterLayout& layout) noexcept {
  const auto is_range = [](const TensorSpec& tensor) {
    return tensor.role == TensorRole::companion && tensor.name.starts_with(kRangePrefix);
  };
  const auto first = std::ranges::find_if(layout.tensors(), is_range);
  return {first, std::find_if_not(first, layout.tensors().end(), is_range)};
}

std::map<std::string, ValueRange> ranges_by_name(const ParameterLayout& layout,
                                                 std::span<const float> values) {
  std::map<std::string, ValueRange> ranges;
  bool is_calibrated = false;
  for (const TensorSpec& tensor : range_tensors(layout)) {
    const ValueRange range{values[tensor.offset], values[tensor.offset + 1]};
    if (!range.is_sane()) return {};
    is_calibrated = is_calibrated || !range.is_empty();
    ranges[tensor.name.substr(kRangePrefix.size())] = range;
  }
  if (!is_calibrated) ranges.clear();
  return ranges;
}

}  // namespace gossamer
