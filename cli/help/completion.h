#pragma once

#include <string>
#include <vector>

#include "cli/command_line.h"

namespace gossamer {

// A script that bash reads to complete commands, flags, keys and the values that a key accepts; anything else
// is completed as a file.
std::string bash_completion(const std::vector<CommandSpec>& specs, const OptionSchema& schema);

}  // namespace gossamer
