#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "core/options.h"

namespace gossamer {

// privacy.not_covered lists by name the releases of a private run that epsilon does not cover.
// server/keeper/privacy_limits.h explains each name. The list is part of the configuration because a resumed
// run cannot tell a value that the user gave from one that its first start found in the data.
std::vector<std::string> not_covered(const Options& options);
bool is_not_covered(const Options& options, std::string_view name);
// Adds or removes a name; the list stays sorted.
void set_not_covered(Options& options, std::string_view name, bool listed = true);

}  // namespace gossamer
