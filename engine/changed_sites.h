#pragma once

#include "core/options.h"

namespace gossamer {

// Lets a server resume with another data.clients if its sites have their own data, by setting
// data.first_clients. `options` are resolved. Throws ConfigError if the run rests on that number.
void follow_change_of_sites(Options& options);

}  // namespace gossamer
