#pragma once

#include <optional>
#include <string>

#include "core/options.h"

namespace gossamer::init {

// Returns a warning if `file` has guesses as plain settings, as gossamer init wrote them up to version 0.3.0,
// and one does not suit the run. `of_file` are the file's settings, and `options` these with the flags.
std::optional<std::string> outdated_guesses(const std::string& file, const Options& of_file,
                                            const Options& options);

}  // namespace gossamer::init
