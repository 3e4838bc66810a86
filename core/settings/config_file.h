#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "core/options.h"
#include "core/settings/ini.h"

namespace gossamer {

// The comment that begins a file of gossamer init, and one that only gossamer init --private writes.
inline constexpr std::string_view kInitHeading = "Written by gossamer init.";
inline constexpr std::string_view kPrivateInitComment = "For one run. Smaller is more private.";

// Applies the settings of an INI file, and returns warnings. Throws ConfigError with file and line.
std::vector<std::string> read_config_file(const std::string& path, Options& options);

// Returns the fill values for missing data that were measured from the data: data.measured_fill of a run's
// config.ini. If the file lacks it, returns data.fill, which may have been measured; under DP-SGD, "".
std::string measured_fill_in(const std::vector<IniEntry>& stored);

}  // namespace gossamer
