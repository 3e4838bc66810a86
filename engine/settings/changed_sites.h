#pragma once

#include "core/options.h"
#include "engine/rules/combinations.h"

namespace gossamer {

// Lets a run resume with another data.clients, by setting data.first_clients: a server whose sites have their
// own data, or an all-reduce that divides one data set. Throws ConfigError if a server's run rests on that
// number.
void follow_change_of_clients(Options& options, RunsIn place);

}  // namespace gossamer
