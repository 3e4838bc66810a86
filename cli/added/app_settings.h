#pragma once

#include "core/options.h"

namespace gossamer {

// Names the settings under app. that no call of app_setting() has asked for, once per process. Call it after
// this process has run all of the user's code.
void warn_of_unread_settings(const Options& options);

}  // namespace gossamer
