#pragma once

#include "core/layout.h"
#include "core/options.h"

namespace gossamer {

// Whether an update is one step of the client's optimizer, whatever the client's data.
bool is_one_step(const Options& options);

// Warns if compression will not do what its name promises with the rest of a resolved configuration.
void announce_compression(const Options& options);
// Warns if compression.up compresses no tensor of this model.
void announce_uncompressed(const Options& options, const ParameterLayout& layout);

}  // namespace gossamer
