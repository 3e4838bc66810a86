#pragma once

#include <string>
#include <vector>

#include "core/options.h"

namespace gossamer {

// Sets the keys of an INI file, and returns warnings. Throws ConfigError with file and line.
std::vector<std::string> read_config_file(const std::string& path, Options& options);

}  // namespace gossamer
