#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "core/options.h"

namespace gossamer {

// Returns the folder that RunFolder::create() will resume.
std::filesystem::path resumed_folder(const Options& options);

// Returns a setting's value in the resumed run's config.ini, or `fallback` if the file lacks it. Returns
// nothing unless the run resumes from a checkpoint.
std::optional<std::string> stored_setting(const Options& options, std::string_view key, std::string fallback);

// Unless the setting is given, a run that resumes from a checkpoint or a journal takes it from config.ini. If
// that lacks it, sets `older` or else the default. Meant for settings whose default has changed.
void keep_stored_value(Options& options, std::string_view key,
                       std::optional<std::string> older = std::nullopt);

}  // namespace gossamer
