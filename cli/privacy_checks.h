#pragma once

#include "cli/combinations.h"
#include "core/options.h"

namespace gossamer {

// Clients' states without noise in the checkpoints of a private run: listed in privacy.not_covered, or
// refused if the folder belongs to a coordinator that is not trusted. To be called after check_privacy().
void check_private_states(Options& options, RunsIn place);

}  // namespace gossamer
