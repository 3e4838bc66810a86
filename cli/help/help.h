#pragma once

#include <span>
#include <string>
#include <string_view>

#include "cli/command_line.h"

namespace gossamer {

// How a command is called: gossamer plot RUN_DIR... [--x FIELDS] ...
std::string synopsis(const CommandSpec& spec);

// A flag with its letter, and what it does.
struct CommonFlag {
  std::string_view words;
  std::string_view help;
};
// Those that every command takes.
std::span<const CommonFlag> common_flags();
inline constexpr CommonFlag kDryRunFlag{"--dry-run",
                                        "print the configuration and the expected cost, and stop"};
inline constexpr CommonFlag kVersionFlag{"-V, --version", "version and what was built in"};

}  // namespace gossamer
