#pragma once

#include <optional>
#include <string>

#include "core/options.h"

namespace gossamer::init {

// Up to version 0.3.0 gossamer init wrote its guesses as plain settings, which keep their meaning. Returns a
// warning if `file` is such a one, and a guess does not suit the run. `options` are `of_file` with the flags.
std::optional<std::string> outdated_guesses(const std::string& file, const Options& of_file,
                                            const Options& options);

}  // namespace gossamer::init
