#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "core/result.h"
#include "core/update.h"

namespace gossamer {

// What mean and standard deviation of each feature follow from: the number of examples, and sums over them.
// Keeps its precision for features far from 0. NaN is a missing value, and counts as the mean of the others.
class FeatureSums {
 public:
  explicit FeatureSums(std::size_t features) : means_(features), squares_(features), missing_(features) {}

  // Requires as many features, here and below.
  void add(std::span<const float> example);
  void add(const FeatureSums& others);
  // For a feature that is the mean of several numbers of an example: adds their variance, so that the
  // deviation is that of all numbers.
  void add_variance(std::size_t feature, double variance) { squares_[feature] += variance; }

  double examples() const noexcept { return count_; }
  double values(std::size_t feature) const { return count_ - missing_[feature]; }
  double mean(std::size_t feature) const { return means_[feature]; }
  // 0 for a feature that is the same everywhere.
  double deviation(std::size_t feature) const;
  // The means of all features, and then their deviations.
  std::vector<float> scale() const;

  // As they travel.
  Compressed encode() const;
  // From a peer: `malformed` unless they are sums over so many features.
  static Result<FeatureSums> decode(const Compressed& content, std::size_t features);
  static std::size_t encoded_bytes(std::size_t features) noexcept {
    return (1 + 2 * features) * sizeof(double);
  }
  // With missing values, which are counted per feature.
  static std::size_t most_bytes(std::size_t features) noexcept { return (1 + 3 * features) * sizeof(double); }

 private:
  double count_ = 0;
  std::vector<double> means_;
  std::vector<double> squares_;  // of the differences from the mean
  std::vector<double> missing_;
};

}  // namespace gossamer
