#pragma once

#include <optional>

#include "cli/experiment/store.h"

namespace gossamer::experiment {

// Returns a run's settings with its guesses, presets and those defaults that need no data. Returns nothing if
// they cannot be resolved so.
std::optional<Options> resolved_without_data(const Keys& keys, const RunStore& store);

// Chooses the cohort, the local steps and the guesses of gossamer init once per sweep, where the file leaves
// them open and its methods would choose differently. A cell that refuses such a value keeps its own.
void choose_common_settings(Plan& plan, const RunStore& store);

}  // namespace gossamer::experiment
