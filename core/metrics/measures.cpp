#include "core/metrics/measures.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <format>

#include "core/metrics/class_scores.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr std::array<Metric, 12> kMetricTable{{
    {"accuracy", "accuracy", &Measures::accuracy},
    {"loss", "loss", &Measures::loss, Metric::Target::any, true},
    {"auc", "AUC", &Measures::auc, Metric::Target::classes},
    {"average_precision", "average precision", &Measures::average_precision, Metric::Target::classes},
    {"balanced_accuracy", "balanced accuracy", &Measures::balanced_accuracy, Metric::Target::classes},
    {"f1", "F1", &Measures::f1, Metric::Target::classes},
    {"r2", "R^2", &Measures::r2, Metric::Target::numbers},
    {"rmse", "RMSE", &Measures::rmse, Metric::Target::numbers, true},
    {"mae", "MAE", &Measures::mae, Metric::Target::numbers, true},
    {"iou", "IoU", &Measures::iou, Metric::Target::classes},
    {"top5_accuracy", "top-5 accuracy", &Measures::top5_accuracy, Metric::Target::classes},
    {"mean_site_auc", "mean site AUC", &Measures::mean_site_auc, Metric::Target::classes},
}};

class MacroAverage {
 public:
  void add(double value) noexcept {
    sum_ += value;
    ++classes_;
  }
  std::optional<double> value() const noexcept {
    if (classes_ == 0) return std::nullopt;
    return sum_ / classes_;
  }

 private:
  double sum_ = 0;
  int classes_ = 0;
};

void add_class_measures(const Evaluation& evaluation, Measures& measures) {
  std::int64_t counted = 0;
  for (const ClassCounts& counts : evaluation.classes) counted += counts.examples;
  if (counted != evaluation.count) return;
  if (evaluation.has_all_scores()) set_curve_areas(evaluation.scores, measures);
  MacroAverage recall, f1, iou;
  for (std::size_t c = 0; c < evaluation.classes.size(); ++c) {
    const auto [examples, predicted, correct] = evaluation.classes[c];
    if (examples > 0) {
      ++measures.classes;
      recall.add(static_cast<double>(correct) / static_cast<double>(examples));
    }
    if (c == 0 && evaluation.classes.size() == 2) continue;  // the negative class
    if (examples + predicted > 0) {
      f1.add(2 * static_cast<double>(correct) / static_cast<double>(examples + predicted));
      iou.add(static_cast<double>(correct) / static_cast<double>(examples + predicted - correct));
    }
  }
  measures.balanced_accuracy = recall.value();
  measures.f1 = f1.value();
  measures.iou = iou.value();
}

void add_regression_measures(const NumberSums& sums, Measures& measures) {
  if (sums.squares > 0) measures.r2 = 1 - sums.squared_errors / sums.squares;
  measures.rmse = std::sqrt(sums.squared_errors / sums.count);
  measures.mae = sums.absolute_errors / sums.count;
}

}  // namespace

void set_curve_areas(std::span<const ClassScores> classes, Measures& measures) {
  MacroAverage auc, average_precision;
  for (const ClassScores& scores : classes) {
    if (scores.positives.empty() || scores.negatives.empty()) continue;
    const CurveAreas areas = curve_areas(scores);
    auc.add(areas.auc);
    average_precision.add(areas.average_precision);
  }
  measures.auc = auc.value();
  measures.average_precision = average_precision.value();
}

Measures measures_of(const Evaluation& evaluation) {
  Measures measures;
  measures.examples = evaluation.has_count ? evaluation.count : 0;
  if (evaluation.count == 0) return measures;
  if (evaluation.has_loss) measures.loss = evaluation.loss();
  if (evaluation.numbers.count == static_cast<double>(evaluation.count)) {
    add_regression_measures(evaluation.numbers, measures);
  } else if (evaluation.has_accuracy) {
    measures.accuracy = evaluation.accuracy();
    if (evaluation.ranked == evaluation.count)
      measures.top5_accuracy = static_cast<double>(evaluation.in_top) / static_cast<double>(evaluation.count);
    add_class_measures(with_class_scores(evaluation), measures);
  }
  return measures;
}

std::span<const Metric> all_metrics() { return kMetricTable; }

std::vector<std::string> metric_names() {
  std::vector<std::string> names;
  names.reserve(kMetricTable.size());
  for (const Metric& metric : kMetricTable) names.emplace_back(metric.name);
  return names;
}

const Metric* find_metric(std::string_view name) {
  const auto found = std::ranges::find(kMetricTable, name, &Metric::name);
  return found == kMetricTable.end() ? nullptr : &*found;
}

std::string to_text(const Metric& metric, const Measures& measures) {
  const std::optional<double>& value = measures.*metric.value;
  if (!value) return {};
  constexpr double kLarge = 1e4, kHuge = 1e9;
  const double size = std::abs(*value);
  const bool has_unit = metric.value == &Measures::rmse || metric.value == &Measures::mae;
  if (std::isnan(*value)) return std::format("{} nan", metric.label);
  if (metric.name.ends_with("accuracy")) return std::format("{} {:.2f}%", metric.label, 100 * *value);
  if (size >= kHuge || (has_unit && size < kLarge)) return std::format("{} {:.4g}", metric.label, *value);
  return std::format("{} {:.{}f}", metric.label, *value, size < kLarge ? 4 : 0);
}

std::string headline(const Measures& measures, const Metric* chosen, std::string_view between) {
  std::vector<std::string> parts;
  const auto auc = measures.auc ? &Measures::auc : &Measures::mean_site_auc;
  const bool shows_auc = measures.classes == 2 || (chosen != nullptr && chosen->value == &Measures::auc);
  for (const Metric& metric : kMetricTable) {
    const bool is_main = metric.value == &Measures::accuracy || metric.target == Metric::Target::numbers ||
                         (metric.value == auc && shows_auc);
    if ((is_main || &metric == chosen) && (measures.*metric.value).has_value())
      parts.push_back(to_text(metric, measures));
  }
  return joined(parts, between);
}

}  // namespace gossamer
