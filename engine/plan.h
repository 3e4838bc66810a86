#pragma once

#include <cstdint>
#include <limits>
#include <string>

#include "core/layout.h"
#include "core/options.h"
#include "core/types.h"

namespace gossamer {

inline constexpr std::uint64_t kNoStateBudget = std::numeric_limits<std::uint64_t>::max();

// Returns the cost of a round with a server or a tree, as INI comment lines for the end of --dry-run.
// `training` is the virtual time of the slowest client. Client states beyond `state_budget` bytes are spilled
// to a file.
std::string plan_of_round(const Options& options, const ParameterLayout& layout, Seconds training,
                          std::uint64_t state_budget = kNoStateBudget);

}  // namespace gossamer
