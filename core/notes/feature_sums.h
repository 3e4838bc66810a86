#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "core/result.h"
#include "core/update.h"

namespace gossamer {

// Running sums that give each feature's mean and standard deviation, accurately even for features far from 0.
// NaN is a missing value, and counts as the mean of the feature's other values.
class FeatureSums {
 public:
  explicit FeatureSums(std::size_t features) : means_(features), squares_(features), missing_(features) {}

  // Adds an example, or other sums. Both must have the same number of features as this object.
  void add(std::span<const float> example);
  void add(const FeatureSums& others);
  // Adds the variance within one example of a feature that averages several numbers, so that deviation()
  // covers the individual numbers.
  void add_variance(std::size_t feature, double variance) { squares_[feature] += variance; }
  // Forgets fewer examples than `least`, the squares of a feature with fewer values, and a single value.
  void drop_below(double least);

  double examples() const noexcept { return count_; }
  double values(std::size_t feature) const { return count_ - missing_[feature]; }
  double mean(std::size_t feature) const { return means_[feature]; }
  // Returns the feature's standard deviation; 0 if the feature is constant.
  double deviation(std::size_t feature) const;
  // Returns the means of all features, followed by their standard deviations.
  std::vector<float> scale() const;

  // Returns the sums in their wire format.
  Compressed encode() const;
  // Decodes untrusted sums. Returns `malformed` unless they are valid and cover `features` features.
  static Result<FeatureSums> decode(const Compressed& content, std::size_t features);
  static std::size_t encoded_bytes(std::size_t features) noexcept {
    return (1 + 2 * features) * sizeof(double);
  }
  // Returns the longest encoding, which also has a count of missing values per feature.
  static std::size_t most_bytes(std::size_t features) noexcept { return (1 + 3 * features) * sizeof(double); }

 private:
  double count_ = 0;
  std::vector<double> means_;
  std::vector<double> squares_;  // per feature: the sum of squared differences from the mean
  std::vector<double> missing_;
};

}  // namespace gossamer
