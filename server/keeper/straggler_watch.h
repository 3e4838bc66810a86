#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "core/metrics/time_spent.h"

namespace gossamer {

// Decides which processes were slow in a round, by comparing each one's training time with the others' mean.
class StragglerWatch {
 public:
  void add_update(std::int64_t process, double seconds) {
    turns_[process].seconds += seconds;
    ++turns_[process].updates;
  }
  void note_late(std::int64_t process) { turns_[process].is_late = true; }
  // Returns, for each process that trained in the round, whether it was slow or late. Without `lockstep`,
  // it compares the times per update.
  std::map<std::int64_t, bool> close_round(double round_s, bool lockstep);

 private:
  // A process's training in the open round.
  struct RoundTraining {
    double seconds = 0;
    std::int64_t updates = 0;
    bool is_late = false;
  };

  std::map<std::int64_t, RoundTraining> turns_;
  std::map<std::int64_t, double> last_turn_s_;
  double last_turns_s_ = 0;  // the sum of last_turn_s_
};

// Returns the name of a process that was slow in most of its rounds, unlike the others, or an empty string.
std::string steady_straggler(const std::vector<ProcessTimes>& all, double run_s);

}  // namespace gossamer
