#pragma once

#include <cstdint>

#include "core/metrics.h"
#include "core/options.h"

namespace gossamer {

// Warns of settings that are valid but unlikely to be meant. Once per run, and not in each of its processes.
void announce_choices(const Options& options);

// Warns if a run has ended no better than guessing among so many classes, or than always predicting the
// commonest class or the mean, and names the likely keys.
void announce_outcome(const Options& options, const RunSummary& summary, std::int64_t classes);

}  // namespace gossamer
