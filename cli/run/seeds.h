#pragma once

#include <vector>

#include "core/options.h"

namespace gossamer {

// Returns one configuration per seed of run.seeds, each with a folder of its own. Unless run.seeds is above
// 1, that is `options` unchanged.
std::vector<Options> runs_by_seed(const Options& options);

}  // namespace gossamer
