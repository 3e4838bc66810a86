#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "core/metrics/score_histogram.h"

// The form in which a site tells its scores: bins of many rows, whose edges are numbers of bfloat16.
namespace gossamer {

inline constexpr std::int64_t kLeastBinRows = 20;
inline constexpr std::size_t kMostRowBins = 1024;

struct RowBin {
  std::uint16_t edge = 0;  // the upper half of its lower edge's sort_key_of_score(); 0 in the last bin
  std::uint32_t positives = 0, negatives = 0;

  float lower_edge() const noexcept { return score_of_sort_key(std::uint32_t{edge} << 16U); }
};
// With descending edges. The first and the last bin are open, so that no extreme score shows.
using RowBins = std::vector<RowBin>;

// Returns at most kMostRowBins bins of at least `least` examples, or none if there are too few for two. The
// highest scores get the smallest bins, since the precision of a rare class depends on them.
RowBins bins_of_rows(ClassScores scores, std::int64_t least);

// Adds the examples to `scores`, spread evenly over their bins. Each counts several times, which changes no
// area under a curve.
void spread_bins(const RowBins& bins, ClassScores& scores);

}  // namespace gossamer
