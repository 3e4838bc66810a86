#pragma once

#include <array>
#include <map>
#include <string>

#include "core/options.h"

namespace gossamer {

// What the epsilon of DP-SGD in a foreign loop takes on trust, as names of privacy.not_covered.
inline constexpr std::array kLoopPromises{"loop_clips", "loop_uses_sums"};

// The names of privacy.not_covered, each with one line for the user: the release that epsilon does not cover,
// and the key that avoids it. Requires a resolved configuration.
std::map<std::string, std::string> privacy_limits(const Options& options);

}  // namespace gossamer
