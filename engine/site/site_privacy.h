#pragma once

#include <string>

#include "core/options.h"

namespace gossamer {

// Throws ConfigError if settings adopted from the server would undo the privacy that the site has set, or if
// the server chooses privacy.insecure_seed or an attack that the site has not given too.
void check_site_privacy(const Options& given, const Options& adopted);

// Returns one line for a site's log, on how these resolved options protect its data.
std::string accepted_guarantee(const Options& options);

}  // namespace gossamer
