// Allouah, Farhadkhani, Guerraoui, Gupta, Pinot, Stephan: "Fixing by mixing: a recipe for optimal Byzantine
// ML under heterogeneity", AISTATS 2023. Where clients' data differ, honest updates are far apart, and robust
// aggregators lose some of them. So each update is replaced by the mean of the n - f updates nearest to it,
// itself included.
#include <algorithm>
#include <numeric>

#include "core/simd.h"
#include "server/aggregators/distances.h"
#include "server/aggregators/methods.h"

namespace gossamer {
namespace {

GOSSAMER_MULTIVERSION
void mean_of_chosen_updates(RoundUpdates updates, std::span<const std::size_t> chosen,
                            std::span<float> mean) {
  std::ranges::fill(mean, 0.0F);
  for (const std::size_t k : chosen) {
    for (std::size_t i = 0; i < mean.size(); ++i) mean[i] += updates[k][i];
  }
  for (float& value : mean) value /= static_cast<float>(chosen.size());
}

class NeighbourMixing final : public RangedRounds {
 public:
  NeighbourMixing(std::unique_ptr<Aggregator> inner, std::int64_t bad)
      : inner_(std::move(inner)), bad_(static_cast<std::size_t>(bad)) {}
  AggregatorTraits traits() const noexcept override {
    AggregatorTraits traits = inner_->traits();
    traits.elementwise = false;
    return traits;
  }
  FloatBuffer* state() noexcept override { return inner_->state(); }

 private:
  void combine_ranges(std::span<float> result) override {
    const std::size_t count = update_count();
    std::vector<double> distances;
    for_each_range([&](std::size_t, RoundUpdates ranges) {
      distances = squared_distances(ranges, std::move(distances));
    });
    inner_->begin(result.size());
    for (std::size_t k = 0; k < count; ++k) {
      std::vector<std::size_t> near(count);
      std::iota(near.begin(), near.end(), std::size_t{0});
      std::ranges::stable_sort(near, {}, [&](std::size_t other) { return distances[k * count + other]; });
      near.resize(count > bad_ ? count - bad_ : 1);
      std::ranges::sort(near);
      const auto mix = [this, near](std::size_t first, std::span<float> mixed) {
        mean_of_chosen_updates(read_range(first, mixed.size()), near, mixed);
      };
      if (are_all_in_memory()) {  // mix once, however often the inner aggregator reads
        mix(0, result);
        inner_->accumulate(result, 1);
      } else {
        inner_->accumulate_ranges({result.size(), mix}, 1);
      }
    }
    inner_->finish(result, std::nullopt);
  }

  std::unique_ptr<Aggregator> inner_;
  std::size_t bad_;
};

}  // namespace

std::unique_ptr<Aggregator> make_neighbour_mixing(std::unique_ptr<Aggregator> inner,
                                                  std::int64_t bad_clients) {
  return std::make_unique<NeighbourMixing>(std::move(inner), bad_clients);
}

}  // namespace gossamer
