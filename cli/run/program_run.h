#pragma once

#include <optional>
#include <string_view>

#include "cli/command_line.h"
#include "cli/stop_signal.h"
#include "core/progress.h"
#include "engine/run.h"

namespace gossamer {

// The program as the host of a run: it stops at a signal, prints the rounds and draws the curve.
class ProgramRun : public RunSetup {
 public:
  // Takes the options as they are given. Threads that start later inherit the blocked signals.
  explicit ProgramRun(const CommandLine& line);

  // To be called once the options are resolved.
  void print_rounds();
  // `models`: the names of the model's files.
  void print_outcome(const RunResult& result, std::string_view models) const;

  StopSignal stop;
  int verbosity;

 private:
  std::string how_to_resume(const RunFolder& folder) const;

  std::string command_;
  std::optional<ProgressPrinter> printer_;
};

}  // namespace gossamer
