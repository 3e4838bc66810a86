#pragma once

#include <string>

#include "core/options.h"
#include "core/run_folder.h"

namespace gossamer {

// The message for a run whose checkpoint has another digest than `options`. It names the keys that differ
// from the folder's config.ini.
std::string refusal_to_resume(const Options& options, const RunFolder& folder);

}  // namespace gossamer
