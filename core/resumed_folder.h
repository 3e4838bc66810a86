#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "core/options.h"

namespace gossamer {

class RunFolder;
struct RunSummary;

// Returns the folder that RunFolder::create() will resume.
std::filesystem::path resumed_folder(const Options& options);

// Returns the summary of a run that has trained and come to its end, without a signal or an error.
std::optional<RunSummary> summary_of_finished_run(const RunFolder& folder);

// Returns whether run.resume finds a checkpoint, a journal or a finished run.
bool continues_stored_run(const Options& options);
// Returns a setting's value in the config.ini of such a run, or `fallback` if the file lacks it.
std::optional<std::string> stored_value(const Options& options, std::string_view key, std::string fallback);
// Likewise, but returns nothing for a run that has only a journal.
std::optional<std::string> stored_setting(const Options& options, std::string_view key, std::string fallback);

// Unless the setting is given, sets its stored_value(). If config.ini lacks it, sets `older` or else the
// default. Meant for settings whose default has changed.
void keep_stored_value(Options& options, std::string_view key,
                       std::optional<std::string> older = std::nullopt);

}  // namespace gossamer
