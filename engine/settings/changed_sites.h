#pragma once

#include "core/options.h"
#include "engine/rules/combinations.h"

namespace gossamer {

// Lets a run resume with another data.clients, by setting data.first_clients. Applies to a server whose sites
// have their own data, and to an all-reduce that divides one data set. Throws ConfigError if a server's
// settings depend on the number of clients.
void allow_changed_client_count(Options& options, RunsIn place);

}  // namespace gossamer
