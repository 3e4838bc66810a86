#pragma once

#include "core/options.h"
#include "engine/settings/given_settings.h"

namespace gossamer {

// Gives a resumed run the inputs with which earlier calls have set its course, or added rounds, so that they
// need no flag again. They yield to this call's `flags`, and to a line of its file with a new value.
// Returns those that it has given.
Flags keep_given_course(Options& options, const Flags& flags);

}  // namespace gossamer
