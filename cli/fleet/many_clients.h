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

// client.processes: so many clients, numbered from client.id on, each in a process of its own. They share the
// memory of what this process has loaded, until one of them writes there. Returns the largest of their exit
// codes, when all have ended.
//
// An error that ends several clients is said once. All but the first log errors only until `run_one` calls
// set_up_logging() for them: what is said of the configuration and the data is the same for all.
int run_clients(const CommandLine& line, std::int64_t count,
                const std::function<int(const CommandLine&)>& run_one);

}  // namespace gossamer
