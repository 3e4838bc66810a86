#pragma once

#include "core/options.h"

namespace gossamer {

// Returns whether the processes of one run may differ in this key, which Options::digest() then leaves out.
bool is_local_key(const OptionSpec& spec);

}  // namespace gossamer
