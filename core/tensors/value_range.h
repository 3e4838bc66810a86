#pragma once

#include <cstddef>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "core/layout.h"

// The arithmetic of 8 bits, after Jacob et al.: "Quantization and training of neural networks for efficient
// integer-arithmetic-only inference", CVPR 2018.
namespace gossamer {

// The minimum and maximum of a layer's values, widened to include 0.
struct ValueRange {
  float low = 0, high = 0;

  bool is_sane() const noexcept;
  bool is_empty() const noexcept { return low == high; }
  void widen(const ValueRange& other) noexcept;
  bool operator==(const ValueRange&) const = default;
};

// An integer q from 0 to 255 stands for scale * (q - zero_point). For signed integers, subtract 128 from
// both.
struct Grid {
  static constexpr int kLastLevel = 255;

  float scale = 1;
  int zero_point = 0;

  // Returns the level nearest to `value`. Ties go to the even integer, as in ONNX.
  int quantize(float value) const noexcept;
};

// Returns 256 levels over the range, shifted so that 0 is one of them. Requires a sane range.
Grid grid_of(const ValueRange& range) noexcept;

// Weights are integers from -kMostWeight to kMostWeight, with one scale per output channel. CPUs without VNNI
// add two products in 16 bits, which larger weights would saturate.
inline constexpr int kMostWeight = 64;
float weight_scale(float largest_magnitude) noexcept;

// The name prefix of the consecutive companion tensors that carry a model's ranges, one per value of the
// network. All ranges are empty before calibration.
inline constexpr std::string_view kRangePrefix = "range of ";
inline constexpr std::size_t kMostRanges = 512;
TensorSpec range_tensor(const std::string& value);
std::span<const TensorSpec> range_tensors(const ParameterLayout& layout) noexcept;
// Returns the ranges by the names of their values. Returns none if any is invalid or all are empty.
std::map<std::string, ValueRange> ranges_by_name(const ParameterLayout& layout,
                                                 std::span<const float> values);

}  // namespace gossamer
