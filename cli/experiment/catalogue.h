#pragma once

// Lists the experiments that come with the program, and those that have been run.
#include <filesystem>
#include <string>
#include <vector>

#include "cli/experiment/plan.h"

namespace gossamer::experiment {

// Returns the included experiments, sorted by name. They lie beside the program, installed or built.
std::vector<std::filesystem::path> bundled_experiment_files();

// Returns the file for a path or an included experiment's name. Throws ConfigError with the nearest name.
std::filesystem::path find_experiment(const std::string& word);

struct Invocation {
  std::filesystem::path file;
  PlanOverrides request{};
};

// Stores the flags of an experiment's last invocation in the folder `runs`. Throws RunError.
void save_invocation(const Plan& plan, const std::filesystem::path& runs);
// Returns the invocations that save_invocation() stored, by name. Throws ConfigError or FileError if one is
// damaged.
std::vector<Invocation> saved_invocations(const std::filesystem::path& runs);

}  // namespace gossamer::experiment
