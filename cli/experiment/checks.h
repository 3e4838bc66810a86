#pragma once

// Finds the errors of an experiment before any of its runs starts.
#include <functional>

#include "cli/experiment/store.h"

namespace gossamer::experiment {

// Checks the plan's measures, claims and pictures. Throws ConfigError with file and line.
void check_plan(const Plan& plan);

// Calls `work`, and puts the file and the cell's name before its ConfigError or FileError.
void with_cell_in_errors(const Plan& plan, const Sweep& sweep, const Cell& cell, const RunStore& store,
                         const std::function<void()>& work);

// Checks the data, model and settings of each unfinished cell, as `gossamer simulate` does. Throws
// ConfigError or FileError with the cell's name. Returns early if `stop_requested`.
void check_configurations(const Plan& plan, RunStore& store, const std::function<bool()>& stop_requested);

// Warns once per folder whose data does not have the `test_examples` of a cell. Throws as
// with_cell_in_errors() does.
void warn_of_unexpected_test_size(const Plan& plan, const RunStore& store);

}  // namespace gossamer::experiment
