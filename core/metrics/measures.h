#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/types.h"

namespace gossamer {

struct Evaluation;

// The quality of a model on test examples, as scikit-learn defines it (docs/metrics.md). A measure that does
// not apply is not set. With two classes the second is the positive one; with more, each is a macro average.
struct Measures {
  std::int64_t examples = 0;
  std::int64_t classes = 0;          // that have test examples; 0 if they were not counted
  std::optional<double> accuracy{};  // for classes only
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

  bool are_of_numbers() const noexcept { return r2 || rmse; }
  bool operator==(const Measures&) const = default;
};

Measures measures_of(const Evaluation& evaluation);

// A client's measures on its own test examples.
struct SiteMeasures {
  std::string name;  // unique in a run; the client's number if its data has no name
  ClientId client = 0;
  Measures measures;

  bool operator==(const SiteMeasures&) const = default;
};

// One value of run.metric.
struct Metric {
  enum class Target { any, classes, numbers };

  std::string_view name;   // "auc"; metrics.jsonl has it as test_auc
  std::string_view label;  // for people: "AUC"
  std::optional<double> Measures::*value;
  Target target = Target::any;
  bool lower_is_better = false;
};

// Accuracy, loss, and then the others in the order of Measures.
std::span<const Metric> all_metrics();
std::vector<std::string> metric_names();
// Null for an unknown name.
const Metric* find_metric(std::string_view name);

// "accuracy 93.50%", "AUC 0.9123", "RMSE 54.32"; empty if the measure is not set.
std::string to_text(const Metric& metric, const Measures& measures);
// The main measures in one line: accuracy, and AUC for two classes; or R^2, RMSE and MAE; and the `chosen`
// one.
std::string headline(const Measures& measures, const Metric* chosen = nullptr,
                     std::string_view between = ", ");

}  // namespace gossamer
