// Participation in a fixed order, as in Kairouz, McMahan, Song, Thakkar, Thakurta, Xu: "Practical and private
// (deep) learning without sampling or shuffling", ICML 2021, but with independent noise. If cohorts are
// public, the most often chosen client sets epsilon, and taking turns minimises that count.
#include <optional>

#include "core/cohort/turn_list.h"
#include "server/cohort/methods.h"

namespace gossamer {
namespace {

class TurnSampler final : public CohortSampler {
 public:
  bool replaces_absent() const noexcept override { return false; }
  std::vector<std::int64_t> sample(std::int64_t population, std::int64_t size, std::uint64_t seed,
                                   Round round) override {
    const TurnList::Terms terms{population, size, seed};
    if (!list_ || list_->terms() != terms) list_.emplace(terms);
    return list_->cohort(round);
  }

 private:
  std::optional<TurnList> list_;
};

}  // namespace

std::unique_ptr<CohortSampler> make_turn_sampler(const Options& options) {
  static_cast<void>(TurnList::Terms::of(options));  // refuses too many clients
  return std::make_unique<TurnSampler>();
}

}  // namespace gossamer
