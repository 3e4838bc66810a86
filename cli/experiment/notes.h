#pragma once

#include <string>
#include <vector>

#include "cli/experiment/store.h"

namespace gossamer::experiment {

// Returns the lines under a sweep's table: what else than its axes tells the finished rows apart, and the
// warnings of their runs.
std::vector<std::string> notes_on(const Plan& plan, const Sweep& sweep, RunStore& store);

}  // namespace gossamer::experiment
