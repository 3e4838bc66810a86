#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/types.h"

namespace gossamer {

struct ClassScores;
struct Evaluation;

// Metrics of a model on test examples, as scikit-learn defines them (docs/metrics.md). A metric that does not
// apply is not set. With two classes the second is the positive one; with more, each is a macro average.
struct Measures {
  std::int64_t examples = 0;
  std::int64_t classes = 0;          // classes that have test examples; 0 if they were not counted
  std::optional<double> accuracy{};  // set for classification only
  std::optional<double> loss{};
  std::optional<double> auc{};
  std::optional<double> average_precision{};
  std::optional<double> balanced_accuracy{};
  std::optional<double> f1{};
  std::optional<double> r2{};
  std::optional<double> rmse{};  // in the units of the user's data, like mae
  std::optional<double> mae{};
  std::optional<double> iou{};  // intersection over union: the Jaccard index
  std::optional<double> top5_accuracy{};
  std::optional<double> mean_site_auc{};  // of the sites' own AUCs, weighted by their test rows

  bool are_of_numbers() const noexcept { return r2 || rmse; }
  bool operator==(const Measures&) const = default;
};

Measures measures_of(const Evaluation& evaluation);
// Sets auc and average_precision, over the classes that have positives and negatives.
void set_curve_areas(std::span<const ClassScores> classes, Measures& measures);

// A client's metrics on its own test examples.
struct SiteMeasures {
  std::string name;  // unique in a run; the client's number if its data has no name
  ClientId client = 0;
  Measures measures;

  bool operator==(const SiteMeasures&) const = default;
};

// A built-in metric that run.metric can name.
struct Metric {
  enum class Target { any, classes, numbers };

  std::string_view name;   // "auc"; metrics.jsonl has it as test_auc
  std::string_view label;  // the name for display: "AUC"
  std::optional<double> Measures::*value;
  Target target = Target::any;
  bool lower_is_better = false;
};

// Returns all built-in metrics: accuracy, loss, and then the others in the order of Measures.
std::span<const Metric> all_metrics();
std::vector<std::string> metric_names();
// Returns the built-in metric of this name, or null.
const Metric* find_metric(std::string_view name);

// Formats a metric: "accuracy 93.50%", "AUC 0.9123", "RMSE 54.32". Returns "" if it is not set.
std::string to_text(const Metric& metric, const Measures& measures);
// Formats the main metrics in one line: accuracy (and AUC for two classes), or R^2, RMSE and MAE; and the
// `chosen` metric.
std::string headline(const Measures& measures, const Metric* chosen = nullptr,
                     std::string_view between = ", ");

}  // namespace gossamer
