// Karimireddy, He, Jaggi: "Learning from history for Byzantine robust optimization", ICML 2021. Each
// iteration moves the centre by the mean of the updates' differences to it, each of them shortened to the
// radius. The centre begins at the last round's result, or, without history, at no change.
#include <algorithm>

#include "server/aggregators/distances.h"
#include "server/aggregators/methods.h"

namespace gossamer {
namespace {

class CenteredClipping final : public WholeRounds {
 public:
  CenteredClipping(double radius, std::int64_t iterations, bool history)
      : radius_(radius), iterations_(iterations), history_(history) {}
  AggregatorTraits traits() const noexcept override { return {.whole_rounds = true}; }
  FloatBuffer* state() noexcept override { return history_ ? &last_ : nullptr; }

 private:
  void combine(RoundUpdates updates, std::span<float> centre) override {
    if (last_.size() == centre.size()) {
      std::ranges::copy(last_, centre.begin());
    } else {
      std::ranges::fill(centre, 0.0F);
    }
    moved_.resize(centre.size());
    for (std::int64_t left = iterations_; left > 0; --left) {
      const std::vector<double> distances = distances_to(centre, updates);
      const double radius = radius_ > 0 ? radius_ : median_distance(distances);
      std::ranges::copy(centre, moved_.begin());
      for (std::size_t k = 0; k < updates.size(); ++k) {
        const double within = distances[k] > radius ? radius / distances[k] : 1;
        const auto share = static_cast<float>(within / static_cast<double>(updates.size()));
        if (share == 0) continue;
        for (std::size_t i = 0; i < centre.size(); ++i) moved_[i] += share * (updates[k][i] - centre[i]);
      }
      std::ranges::copy(moved_, centre.begin());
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
