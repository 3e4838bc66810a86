#pragma once

#include "core/options.h"

namespace gossamer {

// Warns of settings that are valid but unlikely to be meant. Once per run, and not in each of its processes.
void announce_choices(const Options& options);

}  // namespace gossamer
