#include "core/evaluator.h"

#include <algorithm>

namespace gossamer {

// Merges the sums as in Chan, Golub, LeVeque 1979, which keeps its precision for targets far from 0.
NumberSums& NumberSums::operator+=(const NumberSums& part) noexcept {
  if (part.count == 0) return *this;
  const double share = part.count / (count + part.count), difference = part.mean - mean;
  squares += part.squares + difference * difference * count * share;
  mean += difference * share;
  count += part.count;
  squared_errors += part.squared_errors;
  absolute_errors += part.absolute_errors;
  return *this;
}

bool Evaluation::has_all_scores() const noexcept {
  if (scores.size() < 2 || scores.size() != classes.size()) return false;
  for (std::size_t c = scores.size() == 2 ? 1 : 0; c < scores.size(); ++c) {
    if (example_count(scores[c].positives) != classes[c].examples ||
        example_count(scores[c].negatives) != count - classes[c].examples)
      return false;
  }
  return true;
}

Evaluation& Evaluation::operator+=(const Evaluation& part) {
  loss_sum += part.loss_sum;
  correct += part.correct;
  count += part.count;
  ranked += part.ranked;
  in_top += part.in_top;
  numbers += part.numbers;
  add_named_metrics(metrics, part.metrics);
  has_loss = has_loss && part.has_loss;
  has_accuracy = has_accuracy && part.has_accuracy;
  unscored.logits.insert(unscored.logits.end(), part.unscored.logits.begin(), part.unscored.logits.end());
  unscored.labels.insert(unscored.labels.end(), part.unscored.labels.begin(), part.unscored.labels.end());
  classes.resize(std::max(classes.size(), part.classes.size()));
  for (std::size_t c = 0; c < part.classes.size(); ++c) {
    classes[c].examples += part.classes[c].examples;
    classes[c].predicted += part.classes[c].predicted;
    classes[c].correct += part.classes[c].correct;
  }
  scores.resize(std::max(scores.size(), part.scores.size()));
  for (std::size_t c = 0; c < part.scores.size(); ++c) {
    for (const auto side : {&ClassScores::positives, &ClassScores::negatives}) {
      const ScoreHistogram& more = part.scores[c].*side;
      ScoreHistogram& all = scores[c].*side;
      all.insert(all.end(), more.begin(), more.end());
    }
  }
  return *this;
}

}  // namespace gossamer
