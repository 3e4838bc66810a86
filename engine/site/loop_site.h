#pragma once

#include "comms/joining/run_description.h"
#include "core/options.h"

// The settings of a site with a loop of its own. Both functions throw ConfigError.
namespace gossamer {

void check_joining(const Options& options, bool evaluates);
// `options` are adopted from `run`.
Options resolved_for_joining(Options options, const RunDescription& run, bool evaluates);

}  // namespace gossamer
