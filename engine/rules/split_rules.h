#pragma once

#include "core/options.h"

namespace gossamer {

void add_split_options(OptionSchema& schema);

// Refuses each key that split learning does not honour, and sets those that it implies. To be called before
// any other rule, while only the user's keys are changed.
void check_split(Options& options);

}  // namespace gossamer
