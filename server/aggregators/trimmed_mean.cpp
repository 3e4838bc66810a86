// Yin, Chen, Ramchandran, Bartlett: "Byzantine-robust distributed learning: towards optimal statistical
// rates", ICML 2018. Each float of the result is the mean of that float in the updates, without the share of
// them that has the smallest and the share that has the largest values.
#include <algorithm>

#include "server/aggregators/methods.h"
#include "server/aggregators/sorted_values.h"

namespace gossamer {
namespace {

class TrimmedMean final : public WholeRounds {
 public:
  explicit TrimmedMean(double share) : share_(share) {}
  AggregatorTraits traits() const noexcept override { return {.elementwise = true, .whole_rounds = true}; }

 private:
  void combine(RoundUpdates updates, std::span<float> result) override {
    constexpr double kRounding = 1e-9;  // 0.29 * 100 is below 29
    const std::size_t most = (updates.size() - 1) / 2;
    const auto wanted = static_cast<std::size_t>(share_ * static_cast<double>(updates.size()) + kRounding);
    const std::size_t least = share_ > 0 ? 1 : 0;  // else small rounds would be a plain mean
    const std::size_t cut = std::min(std::max(wanted, least), most);
    const auto kept = static_cast<float>(updates.size() - 2 * cut);
    for_sorted_values(updates, [&](std::size_t begin, SortedRows rows) {
      const std::span<float> mean = result.subspan(begin, rows.front().size());
      std::ranges::fill(mean, 0.0F);
      for (const std::span<const float> row : rows.subspan(cut, rows.size() - 2 * cut)) {
        for (std::size_t i = 0; i < mean.size(); ++i) mean[i] += row[i];
      }
      for (float& value : mean) value /= kept;
    });
  }

  double share_;
};

}  // namespace

std::unique_ptr<Aggregator> make_trimmed_mean(const Options& options) {
  return std::make_unique<TrimmedMean>(options.real("server.trimmed_mean.share"));
}

}  // namespace gossamer
