#pragma once

#include <exception>
#include <functional>
#include <string>

#include "cli/command_line.h"

namespace gossamer {

// The last line of a program that fails, without control characters or a stack trace, and its exit code.
struct FailedExit {
  std::string line;
  int exit_code = 0;
};
FailedExit failed_exit_of(const std::exception& error);

// Prints the line of failed_exit_of(), and returns its exit code.
int report_failure(const std::exception& error);

// Returns command(line). If memory runs out, throws RunError with the limit and the settings that save
// memory. Also throws if the GPU has failed meanwhile, which a private client must not show during its run.
int run_within_memory(const std::function<int(const CommandLine&)>& command, const CommandLine& line);

}  // namespace gossamer
