#pragma once

#include <cstdint>
#include <vector>

#include "core/metrics/named_metrics.h"
#include "core/metrics/score_histogram.h"

namespace gossamer {

struct ClassCounts {
  std::int64_t examples = 0;
  std::int64_t predicted = 0;
  std::int64_t correct = 0;

  bool operator==(const ClassCounts&) const = default;
};

// Sums over numbers as targets, in the units of the user's data.
struct NumberSums {
  double count = 0;
  double mean = 0;
  double squares = 0;  // the targets' squared differences from their mean
  double squared_errors = 0;
  double absolute_errors = 0;

  NumberSums& operator+=(const NumberSums& part) noexcept;
  bool operator==(const NumberSums&) const = default;
};

// The outputs of one model: a row of logits per label.
struct ModelOutputs {
  std::vector<float> logits;
  std::vector<std::int64_t> labels;
};

// Sums over test labels, so that parts evaluated on different threads add up in a fixed order.
struct Evaluation {
  // With more classes than these, they are not counted, and their scores are not kept.
  static constexpr std::int64_t kMostCountedClasses = 1000, kMostScoredClasses = 32;

  double loss_sum = 0;
  // How many labels the model got right. Of numbers in place of classes each counts 1 less its squared error
  // over the variance of all, so that accuracy() is R^2, the coefficient of determination.
  double correct = 0;
  std::int64_t count = 0;
  std::vector<ClassCounts> classes{};  // empty for numbers and text
  // Empty, or one per class; the first of two classes has none. Outputs that are not numbers are left out.
  std::vector<ClassScores> scores{};
  NumberSums numbers{};
  // Scores take as long as a small model's evaluation, so they are computed on demand (core/metrics/class_scores.h).
  ModelOutputs unscored{};
  // A foreign loop's evaluation has figures of its own, and may lack ours. Without a count, `count` is 1.
  NamedMetrics metrics{};
  bool has_loss = true, has_accuracy = true, has_count = true;
  // Labels with more than kTopClasses classes, and those of them that were among so many best guesses.
  static constexpr std::int64_t kTopClasses = 5;
  std::int64_t ranked = 0, in_top = 0;

  double loss() const { return count == 0 ? 0 : loss_sum / static_cast<double>(count); }
  double accuracy() const { return count == 0 ? 0 : correct / static_cast<double>(count); }
  // Whether every example has its scores.
  bool has_all_scores() const noexcept;
  Evaluation& operator+=(const Evaluation& part);
};

}  // namespace gossamer
