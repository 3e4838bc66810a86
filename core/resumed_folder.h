#pragma once

#include <filesystem>
#include <optional>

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

}  // namespace gossamer
