// Allouah, Farhadkhani, Guerraoui, Gupta, Pinot, Stephan: "Fixing by mixing: a recipe for optimal Byzantine
// ML under heterogeneity", AISTATS 2023. Where clients' data differ, honest updates are far apart, and robust
// aggregators lose some of them. So each update is replaced by the mean of the n - f updates nearest to it,
// itself included.
#include <algorithm>
#include <numeric>

#include "server/aggregators/distances.h"
#include "server/aggregators/methods.h"

namespace gossamer {
namespace {

class NeighbourMixing final : public WholeRounds {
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
  void combine(RoundUpdates updates, std::span<float> result) override {
    const std::size_t count = updates.size();
    const std::vector<double> distances = squared_distances(updates);
    std::vector<std::size_t> near(count);
    mixed_.resize(result.size());
    inner_->begin(result.size());
    for (std::size_t k = 0; k < count; ++k) {
      near.resize(count);
      std::iota(near.begin(), near.end(), std::size_t{0});
      std::ranges::stable_sort(near, {}, [&](std::size_t other) { return distances[k * count + other]; });
      near.resize(count > bad_ ? count - bad_ : 1);
      std::ranges::sort(near);
      std::ranges::fill(mixed_, 0.0F);
      for (const std::size_t other : near) {
        for (std::size_t i = 0; i < mixed_.size(); ++i) mixed_[i] += updates[other][i];
      }
      for (float& value : mixed_) value /= static_cast<float>(near.size());
      inner_->accumulate(mixed_, 1);
    }
    inner_->finish(result, std::nullopt);
  }

  std::unique_ptr<Aggregator> inner_;
  std::size_t bad_;
  FloatBuffer mixed_;
};

}  // namespace

std::unique_ptr<Aggregator> make_neighbour_mixing(std::unique_ptr<Aggregator> inner,
                                                  std::int64_t bad_clients) {
  return std::make_unique<NeighbourMixing>(std::move(inner), bad_clients);
}

}  // namespace gossamer
