#pragma once

#include <algorithm>
#include <cmath>

#include "core/evaluator.h"
#include "core/notes/notes.h"

namespace gossamer {

// A client's evaluation of a model on its own test examples (server.evaluate = clients).
struct AccuracyReport {
  static constexpr NoteKind kKind = NoteKind::accuracy;

  double correct = 0;   // correct predictions, from 0 to `count`
  double count = 0;     // test examples; a whole number
  double loss_sum = 0;  // may be infinite or NaN, if the model has diverged

  static AccuracyReport of(const Evaluation& evaluation) {
    // R^2 is negative if the model is worse than the mean; such a client counts as 0.
    return {std::max(0.0, evaluation.correct), static_cast<double>(evaluation.count), evaluation.loss_sum};
  }
  Evaluation evaluation() const { return {loss_sum, correct, static_cast<std::int64_t>(count)}; }
  bool is_sane() const {
    constexpr double kMost = 0x1p53;
    return correct >= 0 && correct <= count && count <= kMost && count == std::floor(count);
  }
  bool operator==(const AccuracyReport&) const = default;
};

}  // namespace gossamer
