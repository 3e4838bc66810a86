#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/options.h"

namespace gossamer {

// The comment that begins a file of gossamer init, and one that only gossamer init --private writes.
inline constexpr std::string_view kInitHeading = "Written by gossamer init.";
inline constexpr std::string_view kPrivateInitComment = "For one run. Smaller is more private.";

// Returns the settings whose values may have been read from the examples (data.derived). `is_plain`: no
// private run or init has written them.
std::vector<std::string> derived_settings(const Options& options, bool is_plain);

// What a run's config.ini is read for.
enum class ConfigUse : std::uint8_t {
  model,  // the run's model is used, so all its values hold
  site,   // a client, which brings its own data
  run,
  run_in_place,  // likewise, and run.resume means the file's own folder
};

using Flags = std::vector<std::pair<std::string, std::string>>;

// Applies the INI file `path`, if there is one, and then the flags. A run's config.ini keeps the values that
// Gossamer chose, unless an edit or a flag makes it another run. Returns warnings. Throws ConfigError, with
// file and line.
std::vector<std::string> read_settings(Options& options, const std::optional<std::string>& path,
                                       const Flags& flags, ConfigUse use);

}  // namespace gossamer
