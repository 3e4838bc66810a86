#pragma once

#include <vector>

#include "core/options.h"

namespace gossamer {

// run.seeds: the configurations of the runs that one command makes, each with a seed and a folder of its own.
// One, as it is given, unless run.seeds is above 1.
std::vector<Options> runs_by_seed(const Options& options);

}  // namespace gossamer
