#pragma once

#include <set>
#include <string>
#include <utility>

#include "core/logging.h"
#include "core/metrics/metric_reductions.h"
#include "core/settings/run_kind.h"

namespace gossamer {

// Checks the rounds' named metrics against run.reduce.
class ReductionChecks {
 public:
  explicit ReductionChecks(const Options& options)
      : reductions_(options), is_secure_(has_secure_aggregation(options)) {}

  // Removes the clients' metrics that a secure sum cannot reduce, such as the largest epsilon, and warns
  // once.
  void drop_unsummable(NamedMetrics& named) {
    std::erase_if(named, [&](const auto& metric) {
      const std::string& name = metric.first;
      if (!is_secure_ || reductions_.is_summable(name)) return false;
      if (!std::exchange(has_warned_, true))
        log_warning("the metric " + name +
                    " is not recorded, since secure aggregation hides the largest; run.reduce = " + name +
                    ":mean records the mean");
      return true;
    });
  }
  void note_names(const RoundMetrics& metrics) {
    for (const auto& given : reductions_.given()) {
      if (metrics.named.contains(given.first) || metrics.test_named.contains(given.first))
        seen_.insert(given.first);
    }
  }
  void warn_of_unseen_names() const {
    for (const auto& given : reductions_.given()) {
      if (!seen_.contains(given.first)) log_warning("run.reduce: no round has a metric named " + given.first);
    }
  }

 private:
  MetricReductions reductions_;
  bool is_secure_, has_warned_ = false;
  std::set<std::string> seen_;
};

}  // namespace gossamer
