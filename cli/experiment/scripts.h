#pragma once

// Runs that a user's Python script makes. python/gossamer/experiment.py is the other side.
#include <filesystem>
#include <string>
#include <vector>

#include "cli/experiment/store.h"

namespace gossamer::experiment {

// The setting by which a script's config.ini names its data, since simulate() does not get the settings of
// data.
inline constexpr const char* kExamplesKey = "app.examples_of_experiment";

// Returns the scripts that the plan names.
std::vector<std::string> scripts_of(const Plan& plan);

// Throws ConfigError unless each of the plan's scripts exists and is among `allowed`, those of the command
// line.
void check_scripts_are_allowed(const Plan& plan, const std::vector<std::string>& allowed);

// Returns whether a setting concerns only the built-in data and models, so that simulate() does not get it.
bool is_withheld_from_script(const std::string& key, const OptionSchema& schema);

// Leaves a run's settings in its log folder, and returns the command that starts its script. `placement` has
// the run's folder and threads. Removes a run that other sources have made. Throws RunError.
std::vector<std::string> prepare_script(const Keys& keys, const Keys& placement, const Sweep& sweep,
                                        RunStore& store);

}  // namespace gossamer::experiment
