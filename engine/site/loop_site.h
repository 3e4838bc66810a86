#pragma once

#include "comms/joining/run_description.h"
#include "core/options.h"

// Checks the settings of a site that has its own training loop. Throws ConfigError.
namespace gossamer {

void check_joining_options(const Options& options, bool evaluates);
// Resolves and checks such a site's `options`, which adopt_run_settings() has made from `run`. Throws
// ConfigError.
Options resolve_joining_options(Options options, const RunDescription& run, bool evaluates);

}  // namespace gossamer
