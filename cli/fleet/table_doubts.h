#pragma once

#include <vector>

#include "cli/federation.h"
#include "comms/joining/run_description.h"
#include "engine/site/site.h"

namespace gossamer {

// Compares a site's own data with the run (docs/joining.md). `given`: the site's own settings.
std::vector<Doubt> doubts_about_table(const Federation& site, const Options& given,
                                      const RunDescription& run);

}  // namespace gossamer
