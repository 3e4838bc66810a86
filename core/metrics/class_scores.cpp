#include "core/metrics/class_scores.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>
#include <vector>

namespace gossamer {
namespace {

double clamped_to_floats(double value) {
  constexpr auto kLargest = static_cast<double>(std::numeric_limits<float>::max());
  return std::clamp(value, -kLargest, kLargest);
}

// A class's score is its log-odds against the mean of the others. That orders examples as the softmax does,
// but keeps them apart if probabilities round to 0 or 1, and is near 0, where floats are dense, if all are
// alike.
void log_odds_of_row(std::span<const float> row, std::size_t top, std::span<double> scores) {
  const auto logit = [&](std::size_t c) { return clamped_to_floats(static_cast<double>(row[c])); };
  if (row.size() == 2) {
    scores[1] = logit(1) - logit(0);
    return;
  }
  double second = -std::numeric_limits<double>::infinity(), rest = 0;
  for (std::size_t c = 0; c < row.size(); ++c) second = c == top ? second : std::max(second, logit(c));
  for (std::size_t c = 0; c < row.size(); ++c) {
    scores[c] = c == top ? 0 : std::exp(logit(c) - second);
    rest += scores[c];
  }
  const double lead = logit(top) - second, shrink = std::exp(-lead);
  const double per_other = 1 / static_cast<double>(row.size() - 1);
  for (std::size_t c = 0; c < row.size(); ++c) {
    scores[c] = c == top ? lead - std::log(rest * per_other)
                         : logit(c) - logit(top) - std::log((1 + shrink * (rest - scores[c])) * per_other);
  }
}

// Returns the index of the first largest logit, or an index beyond the row if the row has a NaN.
std::size_t index_of_largest(std::span<const float> row) {
  std::size_t top = 0;
  float largest = row[0];
  bool has_nan = false;
  for (std::size_t c = 0; c < row.size(); ++c) {
    top += static_cast<std::size_t>(row[c] > largest) * (c - top);  // a branch would be mispredicted
    largest = std::max(largest, row[c]);
    has_nan |= std::isnan(row[c]);
  }
  return has_nan ? row.size() : top;
}

}  // namespace

void tally_classes(std::span<const float> logits, std::span<const std::int64_t> labels, std::int64_t classes,
                   Evaluation& evaluation) {
  const std::size_t width = logits.size() / labels.size();
  evaluation.classes.resize(static_cast<std::size_t>(classes));
  for (std::size_t i = 0; i < labels.size(); ++i) {
    const auto label = static_cast<std::size_t>(labels[i]);
    const std::size_t top = index_of_largest(logits.subspan(i * width, width));
    ++evaluation.classes.at(label).examples;
    if (top < evaluation.classes.size()) ++evaluation.classes[top].predicted;
    evaluation.classes[label].correct += top == label ? 1 : 0;
  }
  for (const ClassCounts& counts : evaluation.classes)
    evaluation.correct += static_cast<double>(counts.correct);
  if (classes <= Evaluation::kMostScoredClasses)
    evaluation.unscored = {{logits.begin(), logits.end()}, {labels.begin(), labels.end()}};
}

Evaluation with_class_scores(Evaluation evaluation) {
  const ModelOutputs outputs = std::exchange(evaluation.unscored, {});
  if (outputs.labels.empty()) return evaluation;
  const std::size_t width = outputs.logits.size() / outputs.labels.size(),
                    classes = evaluation.classes.size();
  evaluation.scores.resize(classes);
  std::vector<double> scores(width);
  for (std::size_t i = 0; i < outputs.labels.size(); ++i) {
    const std::span<const float> row = std::span(outputs.logits).subspan(i * width, width);
    const std::size_t top = index_of_largest(row);
    if (top == width) continue;
    log_odds_of_row(row, top, scores);
    for (std::size_t c = classes == 2 ? 1 : 0; c < classes; ++c) {
      ClassScores& of_class = evaluation.scores[c];
      (std::cmp_equal(c, outputs.labels[i]) ? of_class.positives : of_class.negatives)
          .push_back({static_cast<float>(clamped_to_floats(scores[c])), 1});
    }
  }
  return evaluation;
}

}  // namespace gossamer
