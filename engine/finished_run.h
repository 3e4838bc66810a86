#pragma once

#include <memory>
#include <optional>

#include "core/layout.h"
#include "core/metrics/metrics.h"
#include "core/run_folder.h"

// Keeps run.resume from replacing the results of a finished run.
namespace gossamer {

// Returns the summary of the finished run in `folder`, if `options` ask for nothing more than it has done.
// Throws ConfigError if the run would have to begin anew beside its finished model.
std::optional<RunSummary> summary_of_repeated_run(const Options& options, const RunFolder& folder);

// Returns `initial` with the values of the folder's model file. Throws FileError.
std::shared_ptr<const Parameters> read_final_model(const RunFolder& folder, const Parameters& initial);

}  // namespace gossamer
