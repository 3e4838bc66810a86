#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/metrics/emulation_note.h"
#include "core/metrics/time_spent.h"
#include "core/types.h"
#include "server/keeper/straggler_watch.h"

namespace gossamer {

// Divides a run's time into training, compression, exchange and evaluation, from the processes' TimeNotes. No
// I/O, no clock. Not thread-safe.
class TimeBook {
 public:
  struct Pace {
    std::int64_t at_work = std::numeric_limits<std::int64_t>::max();  // the most clients that train at a time
    bool lockstep = true;  // a round waits for all updates of a process
  };
  void set_pace(Pace pace) noexcept { pace_ = pace; }

  // Assigns the client to a process. Notes of unassigned clients are ignored.
  void join(ClientId client, std::int64_t process, std::string name);
  void leave(ClientId client);
  // Adds a client's times. `samples` is 0 unless the note comes with an update.
  void add(ClientId client, const TimeNote& note, std::int64_t samples);
  // Adds the TimeNote and the EmulationNote in `notes`, if there are any.
  void take_notes(ClientId client, const Notes& notes, std::int64_t samples);
  // Notes that the round did not wait for this client's whole update.
  void note_late(ClientId client);

  // Divides the round's `seconds`, as the mean over the processes at work. Waiting during the
  // `evaluating` seconds counts as evaluate_s. Returns nothing before the first note.
  std::optional<TimeSpent> close_round(double seconds, double evaluating);
  // Returns the processes' mean work since the last call. An aggregator calls it in place of close_round().
  std::optional<TimeNote> take_mean_work();
  std::optional<EmulationNote> take_emulation() { return std::exchange(emulation_, std::nullopt); }

  // Returns each process's times over all closed rounds. A process that has sent no note has no seconds.
  std::vector<ProcessTimes> processes() const;
  std::string straggler() const { return steady_straggler(processes(), seconds_); }
  // Returns, once, the name of the first process that ignores devices.emulated; otherwise an empty string.
  std::string take_unemulated() { return unemulated_ ? std::exchange(*unemulated_, {}) : ""; }
  // Returns why a run of devices.emulated has taken clearly longer than its simulation, or an empty string.
  std::string lag_of_emulation() const;

 private:
  struct Process {
    ProcessTimes times;  // working time only, without waiting
    std::int64_t clients = 0;
    std::int64_t plain_updates = 0;  // consecutive updates without an EmulationNote
  };

  Pace pace_;
  std::map<ClientId, std::int64_t> homes_;
  std::map<std::int64_t, Process> processes_;
  StragglerWatch stragglers_;
  std::int64_t present_ = 0;  // processes with at least one client
  std::optional<TimeSpent> unbooked_;
  double seconds_ = 0, evaluating_ = 0;
  std::optional<EmulationNote> emulation_;  // the sum of all EmulationNotes
  std::optional<std::string> unemulated_;
};

}  // namespace gossamer
