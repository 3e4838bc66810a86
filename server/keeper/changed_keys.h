#pragma once

#include <string>

#include "core/options.h"
#include "core/run_folder.h"

namespace gossamer {

// Returns the error for a checkpoint whose digest differs from that of `options`. It names the settings that
// differ from the folder's config.ini.
std::string refusal_to_resume(const Options& options, const RunFolder& folder);
// Returns whether the folder's config.ini trains another model than `options`.
bool has_changed_keys(const Options& options, const RunFolder& folder);

}  // namespace gossamer
