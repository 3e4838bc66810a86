#pragma once

#include <vector>

#include "core/options.h"
#include "engine/settings/given_settings.h"

namespace gossamer {

// Gives a resumed run the inputs with which earlier calls have set its course, or added rounds, so that they
// need no flag again, and returns them. They yield to this call's `flags`, and to a new value among `lines`,
// the inputs of the user's file. `lines` is null if the file is the run's own config.ini.
Flags keep_given_course(Options& options, const Flags& flags, const std::vector<Options::Input>* lines);

}  // namespace gossamer
