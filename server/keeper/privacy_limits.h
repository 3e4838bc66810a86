#pragma once

#include <map>
#include <string>

#include "core/options.h"

namespace gossamer {

// The names of privacy.not_covered, each with one line for the user: the release that epsilon does not cover,
// and the key that avoids it. Requires a resolved configuration.
std::map<std::string, std::string> privacy_limits(const Options& options);

}  // namespace gossamer
