#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cli/command_line.h"

namespace gossamer {

// Returns a command's usage line, such as "gossamer plot RUN_DIR... [--x FIELDS] ...".
std::string synopsis(const CommandSpec& spec);

// Returns the text of `gossamer COMMAND --help`.
std::string command_usage(const CommandSpec& spec, const OptionSchema& schema);

// Returns the text of --version: a line with the version, then one per optional part of the build.
std::string version_text();

// A flag's spellings, and its help text.
struct CommonFlag {
  std::string_view words;
  std::string_view help;
};
// Returns the flags that every command takes.
std::span<const CommonFlag> common_flags();
inline constexpr CommonFlag kDryRunFlag{
    "--dry-run", "print what is given and chosen (-v: every value) and the expected cost, and stop"};
inline constexpr CommonFlag kVersionFlag{"-V, --version", "version and what was built in"};

// Returns a bash script that completes commands, flags, settings and their values. Anything else is completed
// as a file.
std::string bash_completion(const std::vector<CommandSpec>& specs, const OptionSchema& schema);

// Returns the manual page (section 1, in man(7)'s macros) with each command's --help and every setting.
std::string man_page(const std::vector<CommandSpec>& specs, const OptionSchema& schema);

}  // namespace gossamer
