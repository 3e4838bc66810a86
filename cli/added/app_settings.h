#pragma once

#include "core/options.h"

namespace gossamer {

// Warns, once per process, of the app.* settings that no call of app_setting() has read. Call it after this
// process has run all of the user's code.
void warn_of_unread_settings(const Options& options);

}  // namespace gossamer
