#include "core/metrics/site_curves.h"

#include <algorithm>

namespace gossamer {

void SiteCurves::add(const SiteReport& report) {
  const auto rows = static_cast<double>(report.rows > 0 ? report.rows : report.evaluation.count);
  ++sites_;
  rows_ += rows;
  auc_sum_ += rows * report.auc.value_or(0);
  auc_rows_ += report.auc ? rows : 0;
  bin_rows_ += report.bins.empty() ? rows : kLeastBinRows;
  double ties = report.bins.empty() ? 1 : 0;  // the chance that two examples share a bin
  scores_.resize(std::max(scores_.size(), report.bins.size()));
  for (std::size_t c = 0; c < report.bins.size(); ++c) {
    spread_bins(report.bins[c], scores_[c]);
    for (const RowBin& bin : report.bins[c]) {
      const double share =
          (1.0 * bin.positives + bin.negatives) / static_cast<double>(report.evaluation.count);
      ties += share * share / static_cast<double>(report.bins.size());
    }
  }
  tied_rows_ += rows * ties;
}

void SiteCurves::set_in(Measures& measures) const {
  // The first bound follows from the sites' sizes, so that all rounds of a run are judged alike.
  constexpr double kMostBinShare = 0.05, kMostTiedShare = 0.25;
  if (auc_rows_ > 0) measures.mean_site_auc = auc_sum_ / auc_rows_;
  if (bin_rows_ <= kMostBinShare * rows_ && tied_rows_ <= kMostTiedShare * rows_)
    set_curve_areas(scores_, measures);
  if (sites_ == 1 && auc_rows_ > 0) measures.auc = measures.mean_site_auc;
}

Measures measures_of(const SiteReport& report) {
  Measures measures = measures_of(report.evaluation);
  SiteCurves alone;
  alone.add(report);
  alone.set_in(measures);
  measures.mean_site_auc.reset();
  return measures;
}

}  // namespace gossamer
