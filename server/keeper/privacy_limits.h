#pragma once

#include <array>
#include <map>
#include <string>

#include "core/options.h"

namespace gossamer {

// The names in privacy.not_covered for the assumptions that DP-SGD's epsilon makes about a user's loop.
inline constexpr std::array kLoopPromises{"loop_clips", "loop_uses_sums"};

// Returns one line for the user per name in privacy.not_covered: the release that epsilon does not cover, and
// the setting that avoids it. Requires a resolved configuration.
std::map<std::string, std::string> privacy_limits(const Options& options);

}  // namespace gossamer
