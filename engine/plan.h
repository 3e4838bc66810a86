#pragma once

#include <cstdint>
#include <limits>
#include <string>

#include "core/layout.h"
#include "core/options.h"
#include "core/types.h"

namespace gossamer {

inline constexpr std::uint64_t kNoStateBudget = std::numeric_limits<std::uint64_t>::max();

// The cost of a round with a server or a tree, as comment lines of an INI file: the end of --dry-run.
// `training`: the virtual time of the slowest client. `state_budget`: bytes of clients' states beyond which a
// process keeps them in a file.
std::string plan_of_round(const Options& options, const ParameterLayout& layout, Seconds training,
                          std::uint64_t state_budget = kNoStateBudget);

}  // namespace gossamer
