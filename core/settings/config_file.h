#pragma once

#include <string>
#include <vector>

#include "core/ini.h"
#include "core/options.h"

namespace gossamer {

// Sets the keys of an INI file, and returns warnings. Throws ConfigError with file and line.
std::vector<std::string> read_config_file(const std::string& path, Options& options);

// data.measured_fill of a run's config.ini. If the file lacks that setting, any data.fill may have been
// measured, except under DP-SGD.
std::string measured_fill_in(const std::vector<IniEntry>& stored);

}  // namespace gossamer
