#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "core/options.h"

namespace gossamer {

// The folder that RunFolder::create() is going to resume.
std::filesystem::path resumed_folder(const Options& options);

// A setting's value in that folder's config.ini, or `fallback` if the file lacks it. Not set unless the run
// resumes from a checkpoint.
std::optional<std::string> stored_setting(const Options& options, std::string_view key, std::string fallback);

// For a setting whose default has changed since a release: unless it is given, a run that resumes from a
// checkpoint or a journal takes its stored value. One that has none takes `older`, or else the default.
void keep_stored_value(Options& options, std::string_view key,
                       std::optional<std::string> older = std::nullopt);

}  // namespace gossamer
