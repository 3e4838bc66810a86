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

namespace gossamer {

// Where a run's time goes, by the notes of the processes that train. No I/O, no clock. Not thread-safe.
class TimeBook {
 public:
  struct Pace {
    std::int64_t at_work = std::numeric_limits<std::int64_t>::max();  // the most clients at a time
    bool lockstep = true;  // a round waits for all updates of a process
  };
  void set_pace(Pace pace) noexcept { pace_ = pace; }

  // The client lives in the process of this number and name. Other clients' events are ignored.
  void join(ClientId client, std::int64_t process, std::string name);
  void leave(ClientId client);
  // `samples`: 0 unless the note comes with an update.
  void add(ClientId client, const TimeNote& note, std::int64_t samples);
  // Adds the TimeNote and the EmulationNote among them.
  void take_notes(ClientId client, const Notes& notes, std::int64_t samples);
  // The round did not wait for this client's whole update.
  void note_late(ClientId client);

  // Divides the round's `seconds`, as the mean over the processes at work. While the recorder is
  // `evaluating`, their waiting counts as that. Not set before the first note.
  std::optional<TimeSpent> close_round(double seconds, double evaluating);
  // For an aggregator, instead: the mean work since the last call.
  std::optional<TimeNote> pass_on();
  std::optional<EmulationNote> pass_on_emulation() { return std::exchange(emulation_, std::nullopt); }

  // Of all closed rounds. A process that has sent no note has no seconds.
  std::vector<ProcessTimes> processes() const;
  // The name of a process that was slow in most of its rounds, unlike the others; otherwise empty.
  std::string straggler() const;
  // For a run with devices.emulated. The name of a process that trains at its own speed, or empty.
  const std::string& unemulated() const noexcept { return unemulated_; }
  // Why such a run has taken clearly longer than its simulation, or empty.
  std::string lag_of_emulation() const;

 private:
  struct Process {
    ProcessTimes times;  // without its waiting
    std::int64_t clients = 0;
    double last_turn_s = 0;
    std::int64_t plain_updates = 0;  // in a row, without an EmulationNote
  };
  // A process's training in the open round.
  struct Turn {
    double seconds = 0;
    std::int64_t updates = 0;
    bool is_late = false;
  };

  void judge_turns(double round_s);

  Pace pace_;
  std::map<ClientId, std::int64_t> homes_;
  std::map<std::int64_t, Process> processes_;
  std::map<std::int64_t, Turn> turns_;
  std::int64_t present_ = 0, timed_ = 0;  // processes with a client, and with a last turn
  double last_turns_s_ = 0;               // of all
  std::optional<TimeSpent> unbooked_;
  double seconds_ = 0, evaluating_ = 0;
  std::optional<EmulationNote> emulation_;  // their sum
  std::string unemulated_;
};

}  // namespace gossamer
