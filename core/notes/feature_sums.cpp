#include "core/notes/feature_sums.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <string>
#include <utility>

namespace gossamer {
// Welford, Note on a method for calculating corrected sums of squares and products, 1962.
void FeatureSums::add(std::span<const float> example) {
  ++count_;
  for (std::size_t f = 0; f < means_.size(); ++f) {
    const double value = example[f];
    if (std::isnan(value)) {
      ++missing_[f];
      continue;
    }
    const double difference = value - means_[f];
    means_[f] += difference / (count_ - missing_[f]);
    squares_[f] += difference * (value - means_[f]);
  }
}

// Chan, Golub, LeVeque, Updating formulae and a pairwise algorithm for computing sample variances, 1979.
void FeatureSums::add(const FeatureSums& others) {
  if (others.count_ == 0) return;
  for (std::size_t f = 0; f < means_.size(); ++f) {
    const double here = count_ - missing_[f], there = others.count_ - others.missing_[f];
    missing_[f] += others.missing_[f];
    if (there <= 0) continue;
    const double all = here + there;
    const double difference = others.means_[f] - means_[f];
    means_[f] += difference * (there / all);
    squares_[f] += others.squares_[f] + difference * difference * (here / all) * there;
  }
  count_ += others.count_;
}

void FeatureSums::drop_below(double least) {
  if (count_ < least) *this = FeatureSums(means_.size());
  for (std::size_t f = 0; f < means_.size(); ++f) {
    if (values(f) < least) squares_[f] = 0;
    if (values(f) > 1) continue;
    means_[f] = 0;
    missing_[f] = count_;
  }
}

double FeatureSums::deviation(std::size_t feature) const {
  const double deviation = std::sqrt(squares_[feature] / std::max(1.0, count_));
  // A deviation below these bounds is the rounding error of a constant feature.
  constexpr double kLeast = 1e-30, kOfMean = 1e-7;
  return deviation > std::max(kLeast, kOfMean * std::abs(means_[feature])) ? deviation : 0;
}

std::vector<float> FeatureSums::scale() const {
  std::vector<float> scale;
  scale.reserve(2 * means_.size());
  for (const double mean : means_) scale.push_back(static_cast<float>(mean));
  for (std::size_t f = 0; f < means_.size(); ++f) scale.push_back(static_cast<float>(deviation(f)));
  return scale;
}

Compressed FeatureSums::encode() const {
  std::vector<double> all{count_};
  all.insert(all.end(), means_.begin(), means_.end());
  all.insert(all.end(), squares_.begin(), squares_.end());
  if (std::ranges::any_of(missing_, [](double missing) { return missing > 0; }))
    all.insert(all.end(), missing_.begin(), missing_.end());
  ByteBuffer bytes(all.size() * sizeof(double));
  std::memcpy(bytes.data(), all.data(), bytes.size());
  return {all.size(), SharedBytes::of(std::move(bytes))};
}

Result<FeatureSums> FeatureSums::decode(const Compressed& content, std::size_t features) {
  if (content.payload.size() != encoded_bytes(features) && content.payload.size() != most_bytes(features))
    return malformed("sums of " + std::to_string(content.payload.size()) + " bytes; " +
                     std::to_string(features) + " features have " + std::to_string(encoded_bytes(features)));
  std::vector<double> all(content.payload.size() / sizeof(double));
  std::memcpy(all.data(), content.payload.bytes.data(), content.payload.size());
  // These limits keep the pooled scale within float32, whatever a client sends. NaN fails all comparisons.
  constexpr double kMostExamples = 0x1p53, kMostValue = 1e37;
  const double count = all[0];
  const std::span<const double> means = std::span(all).subspan(1, features),
                                squares = std::span(all).subspan(1 + features, features),
                                missing = std::span(all).subspan(1 + 2 * features);
  const auto is_count = [&](double some) { return some >= 0 && some <= count && some == std::floor(some); };
  if (!std::ranges::all_of(missing, is_count) || (!missing.empty() && std::ranges::max(missing) == 0))
    return malformed("invalid counts of missing values");
  const bool valid = count >= 0 && count <= kMostExamples && count == std::floor(count) &&
                     std::ranges::all_of(means, [](double mean) { return std::abs(mean) <= kMostValue; }) &&
                     std::ranges::all_of(squares, [&](double sum) {
                       return sum >= 0 && sum <= count * kMostValue * kMostValue;
                     });
  if (!valid) return malformed("sums of features that are invalid");
  FeatureSums sums(features);
  sums.count_ = all[0];
  std::ranges::copy(means, sums.means_.begin());
  std::ranges::copy(squares, sums.squares_.begin());
  std::ranges::copy(missing, sums.missing_.begin());
  return sums;
}

}  // namespace gossamer
