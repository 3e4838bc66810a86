#pragma once

#include <string>

#include "core/options.h"

namespace gossamer {

// Throws ConfigError if keys that the site has left to the server would undo the privacy that it has set, or
// if the server chooses privacy.insecure_seed or an attack that the site has not given too.
void check_site_privacy(const Options& given, const Options& adopted);

// One line for a site's log: the protection of its data under these resolved options.
std::string accepted_guarantee(const Options& options);

}  // namespace gossamer
