#pragma once

#include <optional>
#include <string>

#include "core/metrics/metrics.h"
#include "core/options.h"

namespace gossamer {

// run.metric with its direction and target: a built-in metric (measures.h), or one that a user's loop names.
struct FollowedMetric {
  std::string name = "accuracy";
  bool is_of_training = false;  // reported with the updates, and not by an evaluation
  bool lower_is_better = false;
  std::optional<double> target{};

  // Returns the built-in evaluation metric, or null if this metric is not one.
  const Metric* measure() const;
  // Returns the metric that stands in for this one, if the sites are too small to tell their scores: the mean
  // of their AUCs, or else the loss. Otherwise null.
  const Metric* stand_in(const Measures& measures, bool is_of_sites) const;
  // A loss that stands in is negated.
  std::optional<double> value_in(const RoundMetrics& metrics) const;
  // Returns this metric's entry among the round's named metrics, or null.
  const NamedMetrics::value_type* named_in(const RoundMetrics& metrics) const;
  bool is_better(double value, double than) const noexcept {
    return lower_is_better ? value < than : value > than;
  }
};

// Returns run.metric, or accuracy if the schema lacks it. `is_of_loop`: the user's own loop trains and
// reports the metrics. Throws ConfigError if the direction is neither given nor clear from the name.
FollowedMetric followed_metric(const Options& options, bool is_of_loop);
// Throws ConfigError if the run cannot have the values that run.metric, run.reduce, run.patience or
// run.target_metric need.
void check_metric_settings(const Options& options, bool is_of_loop);

}  // namespace gossamer
