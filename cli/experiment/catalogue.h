#pragma once

// Which experiments there are: those that come with the program, and those that have been run.
#include <filesystem>
#include <string>
#include <vector>

#include "cli/experiment/plan.h"

namespace gossamer::experiment {

// Sorted by name. They lie beside the program, in an installation and in a build folder alike.
std::vector<std::filesystem::path> included_experiments();

// A file, or the name of an included experiment. Throws ConfigError with the nearest name.
std::filesystem::path find_experiment(const std::string& word);

struct Invocation {
  std::filesystem::path file;
  Request request{};
};

// Notes in the folder of runs how an experiment was run last. Throws RunError.
void remember(const Plan& plan, const std::filesystem::path& runs);
// Sorted by name. Throws ConfigError or FileError if a note is damaged.
std::vector<Invocation> remembered(const std::filesystem::path& runs);

}  // namespace gossamer::experiment
