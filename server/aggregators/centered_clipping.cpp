// Karimireddy, He, Jaggi: "Learning from history for Byzantine robust optimization", ICML 2021. Each
// iteration moves the centre by the mean of the updates' differences to it, each of them shortened to the
// radius. The centre begins at the last round's result, or, without history, at no change.
#include <algorithm>

#include "server/aggregators/distances.h"
#include "server/aggregators/methods.h"

namespace gossamer {
namespace {

class CenteredClipping final : public RangedRounds {
 public:
  CenteredClipping(double radius, std::int64_t iterations, bool history)
      : radius_(radius), iterations_(iterations), history_(history) {}
  AggregatorTraits traits() const noexcept override { return {.whole_rounds = true}; }
  FloatBuffer* state() noexcept override { return history_ ? &last_ : nullptr; }

 private:
  void combine_ranges(std::span<float> centre) override {
    if (last_.size() == centre.size()) {
      std::ranges::copy(last_, centre.begin());
    } else {
      std::ranges::fill(centre, 0.0F);
    }
    for (std::int64_t left = iterations_; left > 0; --left) {
      const std::vector<double> distances = distances_from(centre);
      const double radius = radius_ > 0 ? radius_ : median_distance(distances);
      for_each_range([&](std::size_t first, RoundUpdates ranges) {
        const std::span<float> part = centre.subspan(first, ranges[0].size());
        moved_.assign(part.begin(), part.end());
        for (std::size_t k = 0; k < ranges.size(); ++k) {
          const double within = distances[k] > radius ? radius / distances[k] : 1;
          const auto share = static_cast<float>(within / static_cast<double>(ranges.size()));
          if (share == 0) continue;
          for (std::size_t i = 0; i < part.size(); ++i) moved_[i] += share * (ranges[k][i] - part[i]);
        }
        std::ranges::copy(moved_, part.begin());
      });
    }
    if (history_) last_.assign(centre.begin(), centre.end());
  }

  double radius_;
  std::int64_t iterations_;
  bool history_;
  FloatBuffer last_;  // the last round's result; empty before the first, and without history
  FloatBuffer moved_;
};

}  // namespace

std::unique_ptr<Aggregator> make_centered_clipping(const Options& options) {
  return std::make_unique<CenteredClipping>(options.real("server.centered_clipping.radius"),
                                            options.integer("server.centered_clipping.iterations"),
                                            options.flag("server.centered_clipping.history"));
}

}  // namespace gossamer
