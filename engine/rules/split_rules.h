#pragma once

#include "core/options.h"

namespace gossamer {

void add_split_options(OptionSchema& schema);

// Sets the keys that split learning implies, before any preset.
void settle_split(Options& options);

}  // namespace gossamer
