#pragma once

#include <string>
#include <vector>

#include "core/ini.h"
#include "core/options.h"

namespace gossamer {

// Applies the settings of an INI file, and returns warnings. Throws ConfigError with file and line.
std::vector<std::string> read_config_file(const std::string& path, Options& options);

// Returns the fill values for missing data that were measured from the data: data.measured_fill of a run's
// config.ini. If the file lacks it, returns data.fill, which may have been measured; under DP-SGD, "".
std::string measured_fill_in(const std::vector<IniEntry>& stored);

}  // namespace gossamer
