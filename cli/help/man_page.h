#pragma once

#include <string>
#include <vector>

#include "cli/command_line.h"

namespace gossamer {

// The manual page (section 1, in man(7)'s macros): what `--help` says of each command, and every key.
std::string man_page(const std::vector<CommandSpec>& specs, const OptionSchema& schema);

}  // namespace gossamer
