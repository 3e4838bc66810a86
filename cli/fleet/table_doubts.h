#pragma once

#include <vector>

#include "cli/federation.h"
#include "comms/joining/run_description.h"
#include "engine/site/site.h"

namespace gossamer {

// Returns warnings from comparing a site's data with the run (docs/joining.md). `given`: its own settings.
std::vector<TableDoubt> doubts_about_table(const Federation& site, const Options& given,
                                           const RunDescription& run);

}  // namespace gossamer
