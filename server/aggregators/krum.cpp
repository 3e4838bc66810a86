// Blanchard, El Mhamdi, Guerraoui, Stainer: "Machine learning with adversaries: Byzantine tolerant gradient
// descent", NeurIPS 2017. With n updates, f of which may be bad, the score of an update is the sum of its
// squared distances to the n - f - 2 nearest others. Krum takes the update with the lowest score, Multi-Krum
// the mean of the n - f lowest. Of equal scores the first update's counts as the lower one.
#include <algorithm>
#include <numeric>

#include "server/aggregators/distances.h"
#include "server/aggregators/methods.h"

namespace gossamer {
namespace {

class Krum final : public RangedRounds {
 public:
  Krum(std::int64_t bad, bool takes_one) : bad_(static_cast<std::size_t>(bad)), takes_one_(takes_one) {}
  AggregatorTraits traits() const noexcept override {
    return {.whole_rounds = true, .fewest_updates = static_cast<std::int64_t>(2 * bad_ + 3)};
  }

 private:
  void combine_ranges(std::span<float> result) override {
    const std::vector<double> scores = scores_of_updates();
    std::vector<std::size_t> order(update_count());
    std::iota(order.begin(), order.end(), std::size_t{0});
    std::ranges::stable_sort(order, {}, [&](std::size_t k) { return scores[k]; });
    order.resize(takes_one_ ? 1 : count_minus_byzantine(update_count(), 0));
    std::ranges::sort(order);
    std::ranges::fill(result, 0.0F);
    for_each_range([&](std::size_t first, RoundUpdates ranges) {
      for (const std::size_t k : order) {
        for (std::size_t i = 0; i < ranges[k].size(); ++i) result[first + i] += ranges[k][i];
      }
    });
    for (float& value : result) value /= static_cast<float>(order.size());
  }

  // Returns count - f - more, or 1 if fewer updates came than the guarantee needs.
  std::size_t count_minus_byzantine(std::size_t count, std::size_t more) const {
    return count > bad_ + more ? count - bad_ - more : 1;
  }

  std::vector<double> scores_of_updates() {
    const std::size_t count = update_count();
    std::vector<double> distances;
    for_each_range([&](std::size_t, RoundUpdates ranges) {
      distances = squared_distances(ranges, std::move(distances));
    });
    std::vector<double> scores(count);
    const std::size_t near = std::min(count_minus_byzantine(count, 2), count - 1);
    for (std::size_t k = 0; k < count; ++k) {
      const std::span<double> row = std::span(distances).subspan(k * count, count);
      std::swap(row[k], row.back());  // drops the update's distance to itself
      const std::span<double> others = row.first(count - 1);
      std::ranges::sort(others);
      scores[k] = std::accumulate(others.begin(), others.begin() + static_cast<std::ptrdiff_t>(near), 0.0);
    }
    return scores;
  }

  std::size_t bad_;
  bool takes_one_;
};

}  // namespace

std::unique_ptr<Aggregator> make_krum(const Options& options) {
  return std::make_unique<Krum>(options.integer("server.krum.bad_clients"), true);
}

std::unique_ptr<Aggregator> make_multi_krum(const Options& options) {
  return std::make_unique<Krum>(options.integer("server.multi_krum.bad_clients"), false);
}

}  // namespace gossamer
