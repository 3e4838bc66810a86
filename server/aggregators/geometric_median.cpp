// Pillutla, Kakade, Harchaoui: "Robust aggregation for federated learning", IEEE Transactions on Signal
// Processing 2022. The vector with the least sum of distances to the updates, by Weiszfeld's steps: each goes
// to the mean of the updates, weighted by the inverse of their distances (not below kSmoothing). Begins at
// the median of each float, which lies among the honest updates, whatever the others are.
#include <algorithm>

#include "server/aggregators/distances.h"
#include "server/aggregators/methods.h"
#include "server/aggregators/sorted_values.h"

namespace gossamer {
namespace {

constexpr double kSmoothing = 1e-6;

class GeometricMedian final : public RangedRounds {
 public:
  explicit GeometricMedian(std::int64_t iterations) : iterations_(iterations) {}
  AggregatorTraits traits() const noexcept override { return {.whole_rounds = true}; }

 private:
  void combine_ranges(std::span<float> result) override {
    for_each_range(
        [&](std::size_t first, RoundUpdates ranges) { median_of_each_float(ranges, result.subspan(first)); });
    std::vector<double> weights(update_count());
    for (std::int64_t done = 0; done < iterations_; ++done) {
      const std::vector<double> distances = distances_from(result);
      // An update at the starting point would pin the iteration, so step one weighs the nearer half equally.
      const double least = done == 0 ? std::max(kSmoothing, median_distance(distances)) : kSmoothing;
      double sum = 0;
      for (std::size_t k = 0; k < update_count(); ++k) {
        weights[k] = 1 / std::max(least, distances[k]);
        sum += weights[k];
      }
      if (sum == 0) return;  // all updates are infinitely far away
      std::ranges::fill(result, 0.0F);
      for_each_range([&](std::size_t first, RoundUpdates ranges) {
        for (std::size_t k = 0; k < ranges.size(); ++k) {
          const auto share = static_cast<float>(weights[k] / sum);
          for (std::size_t i = 0; i < ranges[k].size(); ++i) result[first + i] += share * ranges[k][i];
        }
      });
    }
  }

  std::int64_t iterations_;
};

}  // namespace

std::unique_ptr<Aggregator> make_geometric_median(const Options& options) {
  return std::make_unique<GeometricMedian>(options.integer("server.geometric_median.iterations"));
}

}  // namespace gossamer
