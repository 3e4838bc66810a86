#pragma once

#include "core/options.h"

namespace gossamer {

// Whether an update is one step of the client's optimizer, whatever the client's data.
bool is_one_step(const Options& options);

// Warns if compression will not do what its name promises with the rest of a resolved configuration.
void announce_compression(const Options& options);

}  // namespace gossamer
