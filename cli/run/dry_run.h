#pragma once

#include <cstdint>
#include <string>

#include "cli/federation.h"
#include "engine/plan.h"

namespace gossamer {

// Returns what was given and chosen, or with -v every value.
std::string settings_text(const ProgramRun& run);

// Prints the resolved configuration and the cost of a round for --dry-run, and returns the exit code.
// `state_budget` is as in plan_of_round().
int print_plan(const Federation& federation, std::uint64_t state_budget = kNoStateBudget);

}  // namespace gossamer
