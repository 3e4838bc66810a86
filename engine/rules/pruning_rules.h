#pragma once

#include "core/layout.h"
#include "core/metrics.h"
#include "core/options.h"

namespace gossamer {

// Checks and settles the schedule of pruning.method. To be called after the sync mode and the compression are
// settled.
void check_pruning(Options& options);
// Throws ConfigError if this model has nothing to prune.
void check_prunable(const Options& options, const ParameterLayout& layout);
// Warns if the schedule ends after the run.
void announce_pruning(const Options& options);
// Warns if the run has ended early, before pruning.sparsity was reached.
void announce_unpruned(const Options& options, const RunSummary& summary);

}  // namespace gossamer
