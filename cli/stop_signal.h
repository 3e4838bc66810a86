#pragma once

namespace gossamer {

// SIGINT and SIGTERM as something that can be asked for: a first one ends the run cleanly at the next event,
// a second one ends the process at once. Threads that are started later inherit the blocked signals, and
// earlier ones pass them on. block_stop_signals() keeps signals that arrive before it is made.
class StopSignal {
 public:
  StopSignal();
  ~StopSignal();
  StopSignal(const StopSignal&) = delete;
  StopSignal& operator=(const StopSignal&) = delete;

  bool requested();

 private:
  int descriptor_;
  bool requested_ = false;
};

// Whether this process was asked to stop, or a server that was has told it so.
bool was_stopped() noexcept;
void note_stop() noexcept;

// Blocks them in this thread and in those that it starts from now on. They wait for a StopSignal.
void block_stop_signals() noexcept;

}  // namespace gossamer
