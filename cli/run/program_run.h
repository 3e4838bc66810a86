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

// The program as the host of a run: it stops at a signal, prints the rounds, serves the status page and draws
// the curve.
class ProgramRun : public RunSetup {
 public:
  // Takes the options as they are given. Threads that start later inherit the blocked signals.
  explicit ProgramRun(const CommandLine& line);

  // To be called once the options are resolved.
  void print_rounds();
  // `models`: the names of the model's files.
  void print_outcome(const RunResult& result, std::string_view models) const;

  // After print_rounds(); null without server.status_listen.
  StatusBoard* board() noexcept { return board_ ? &*board_ : nullptr; }

  StopSignal stop;
  int verbosity;

 private:
  void open_page(const RunFolder& folder);
  std::string how_to_resume(const RunFolder& folder) const;

  std::string command_;
  std::optional<ProgressPrinter> printer_;
  std::optional<StatusBoard> board_;
  std::shared_ptr<StatusServer> page_;
  bool has_compared_sites_ = false;
};

}  // namespace gossamer
