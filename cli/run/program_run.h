#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "cli/command_line.h"
#include "cli/stop_signal.h"
#include "core/progress.h"
#include "engine/run.h"
#include "server/driver/status_board.h"

namespace gossamer {

class StatusServer;

// The CLI's RunSetup: it stops at a signal, prints the rounds, serves the status page and draws the curve.
class ProgramRun : public RunSetup {
 public:
  // Takes the options unresolved, and blocks the stop signals, which threads that start later inherit.
  explicit ProgramRun(const CommandLine& line);

  // Starts printing a line per round. Call it once the options are resolved.
  void print_rounds();
  // Prints the run's result. `models` names the model's files.
  void print_outcome(const RunResult& result, std::string_view models) const;

  // Returns the board of the status page; null without server.status_listen. Call it after print_rounds().
  StatusBoard* board() noexcept { return board_ ? &*board_ : nullptr; }

  StopSignal stop;
  int verbosity;

 private:
  void start_status_page(const RunFolder& folder);
  std::string how_to_resume(const RunFolder& folder) const;

  std::string command_;
  std::optional<ProgressPrinter> printer_;
  std::optional<StatusBoard> board_;
  std::shared_ptr<StatusServer> page_;
  bool has_compared_sites_ = false;
};

}  // namespace gossamer
