#pragma once

#include <memory>

#include "core/metrics/measures.h"
#include "core/options.h"
#include "datasets/dataset.h"
#include "models/model.h"

namespace gossamer {

// Evaluates `model` with its current weights, on a sample if the examples are many.
Measures evaluate_on_sample(Model& model, const Options& options,
                            const std::shared_ptr<const ExampleSet>& tests);

// Returns whether the run begins with the user's weights, and may compare its result with them.
bool may_compare_with_start(const Options& options);

// Reloads the initial weights, and warns if they do clearly better on `tests` than the run's `last` metrics.
void warn_of_lost_start(Options options, const std::shared_ptr<const ExampleSet>& tests,
                        const Measures& last);

}  // namespace gossamer
