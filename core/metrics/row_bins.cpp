#include "core/metrics/row_bins.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>

namespace gossamer {

RowBins bins_of_rows(ClassScores scores, std::int64_t least) {
  constexpr std::int64_t kQuantiles = 512, kRanksPerWidth = 32;
  const std::int64_t all = example_count(scores.positives) + example_count(scores.negatives);
  if (all < 2 * least) return {};
  sort_descending(scores.positives);
  sort_descending(scores.negatives);
  auto positive = scores.positives.begin(), negative = scores.negatives.begin();
  RowBins bins(1);
  unsigned last = 0;  // the previous example's cell of the grid
  for (std::int64_t rank = 0, first = 0; rank < all;) {
    const bool is_positive = negative == scores.negatives.end() ||
                             (positive != scores.positives.end() && positive->score > negative->score);
    const ScoreBin next = *(is_positive ? positive++ : negative++);
    const unsigned cell = sort_key_of_score(next.score) >> 16U;
    const std::int64_t width = std::max(least, std::min(first / kRanksPerWidth, all / kQuantiles));
    if (rank - first >= width && all - rank >= least && cell < last) {
      // The roundest edge between the two examples tells the least about either.
      bins.back().edge = static_cast<std::uint16_t>(last & ~(std::bit_floor(cell ^ last) - 1));
      bins.emplace_back();
      first = rank;
    }
    (is_positive ? bins.back().positives : bins.back().negatives) += next.count;
    rank += next.count;
    last = cell;
  }
  return bins.size() > 1 ? bins : RowBins();
}

void spread_bins(const RowBins& bins, ClassScores& scores) {
  constexpr int kPoints = 8;
  constexpr double kLargest = std::numeric_limits<float>::max();
  if (bins.empty()) return;
  std::vector<double> edges(bins.size() + 1);
  for (std::size_t i = 1; i < bins.size(); ++i) edges[i] = bins[i - 1].lower_edge();
  // An open bin is taken to be twice as wide as its neighbour.
  const std::size_t last = bins.size() - 1;
  edges.front() = edges[1] + (last > 1 ? 2 * (edges[1] - edges[2]) : 1);
  edges.back() = edges[last] - (last > 1 ? 2 * (edges[last - 1] - edges[last]) : 1);
  for (std::size_t i = 0; i < bins.size(); ++i) {
    for (int point = 0; point < kPoints; ++point) {
      const double score = std::lerp(edges[i], edges[i + 1], (point + 0.5) / kPoints);
      const auto finite = static_cast<float>(std::clamp(score, -kLargest, kLargest));
      if (bins[i].positives > 0) scores.positives.push_back({finite, bins[i].positives});
      if (bins[i].negatives > 0) scores.negatives.push_back({finite, bins[i].negatives});
    }
  }
}

}  // namespace gossamer
