#pragma once

#include <cstdint>
#include <string>

#include "core/layout.h"
#include "core/metrics.h"
#include "core/options.h"

namespace gossamer {

// The beginning of a line about the model: "model.name = mlp: ", or the file in its place.
std::string chosen_model_of(const Options& options);

// Warns of the limits of a private run, before any of its budget is spent. `most_examples`: of one client,
// and read only with privacy.placement = example.
void announce_privacy(const Options& options, const ParameterLayout& layout, std::int64_t most_examples = 0);
// Warns if privacy.target_epsilon has ended the run before its last round.
void announce_spent_budget(const Options& options, const RunSummary& summary);

}  // namespace gossamer
