#pragma once

#include <vector>

#include "core/metrics/measures.h"
#include "core/metrics/site_report.h"

namespace gossamer {

// Pools the sites' reports into the metrics that rest on scores (docs/metrics.md).
class SiteCurves {
 public:
  void add(const SiteReport& report);
  // Sets mean_site_auc, and auc and average_precision unless the bins are too coarse.
  void set_in(Measures& measures) const;

 private:
  std::vector<ClassScores> scores_;
  int sites_ = 0;
  double rows_ = 0;
  double bin_rows_ = 0;   // the sum of the rows in one bin of each site, or of all its rows if it has no bins
  double tied_rows_ = 0;  // likewise, but with the bins that equal scores have made larger
  double auc_sum_ = 0, auc_rows_ = 0;
};

// Returns a site's own metrics.
Measures measures_of(const SiteReport& report);

}  // namespace gossamer
