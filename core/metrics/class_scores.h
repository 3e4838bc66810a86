#pragma once

#include <cstdint>
#include <span>

#include "core/evaluator.h"

namespace gossamer {

// Sets `correct`, `classes` and `unscored` of a new evaluation of a batch. `logits` has one row per label, of
// at least `classes` floats. The largest logit is the prediction, of equal ones the first; a row with a NaN
// predicts nothing. Requires at least one label, and at most Evaluation::kMostCountedClasses.
void tally_classes(std::span<const float> logits, std::span<const std::int64_t> labels, std::int64_t classes,
                   Evaluation& evaluation);

// Converts the model outputs in `evaluation.unscored` into class scores.
Evaluation with_class_scores(Evaluation evaluation);

}  // namespace gossamer
