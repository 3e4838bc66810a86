#pragma once

#include <cstdint>
#include <functional>

#include "cli/command_line.h"

namespace gossamer {

inline constexpr std::int64_t kMostProcesses = 10'000;
// The verbosity of a client whose warnings have been logged already.
inline constexpr int kErrorsOnly = -2;

// Sets client.id and client.processes by the value of --ids. Throws ConfigError.
void choose_clients(const std::string& ids, Options& options);

// Runs `count` clients (client.processes), numbered from client.id on, each in a forked process, so that they
// share loaded memory until one writes to it. Waits for all, and returns the largest exit code.
//
// An error that ends several clients is printed once. All but the first log only errors until `run_one` calls
// set_up_logging(), since messages about the configuration and the data are the same for all.
int run_clients(const CommandLine& line, std::int64_t count,
                const std::function<int(const CommandLine&)>& run_one);

}  // namespace gossamer
