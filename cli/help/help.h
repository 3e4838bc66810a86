#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cli/command_line.h"

namespace gossamer {

// How a command is called: gossamer plot RUN_DIR... [--x FIELDS] ...
std::string synopsis(const CommandSpec& spec);

// Returns the text of `gossamer COMMAND --help`.
std::string command_usage(const CommandSpec& spec, const OptionSchema& schema);

// Returns the text of --version: a line with the version, then one per optional part of the build.
std::string version_text();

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

// A script that bash reads to complete commands, flags, keys and the values that a key accepts; anything else
// is completed as a file.
std::string bash_completion(const std::vector<CommandSpec>& specs, const OptionSchema& schema);

// The manual page (section 1, in man(7)'s macros): what `--help` says of each command, and every key.
std::string man_page(const std::vector<CommandSpec>& specs, const OptionSchema& schema);

}  // namespace gossamer
