#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "comms/frame.h"
#include "comms/liveness/last_heard.h"
#include "core/options.h"
#include "core/types.h"

namespace gossamer {

// Returns whether a job's server leaves the clients of stalled ranks out of its cohorts.
bool avoids_stalled_ranks(const Options& options);

// Tells stalled ranks from slow ones. A quiet rank gets a probe, which it answers between two steps. It is
// stalled if the answer takes much longer than a usual update, and until its next frame. No I/O, no clock.
class StallWatch {
 public:
  struct Findings {
    std::vector<Rank> to_probe;
    std::vector<Rank> stalled;  // the newly stalled ranks
  };

  void asked(ClientId client, Seconds now) { asked_at_[client] = now; }
  // Notes that a client's update has arrived, from any rank.
  void updated(ClientId client, Seconds now);
  // Notes a frame from the rank, and returns whether the rank was stalled.
  bool heard(Rank rank, Seconds now);
  // Returns the ranks to probe and to avoid. Call it only if no frame is waiting.
  Findings look(Seconds now);
  std::vector<Rank> stalled() const { return {stalled_.begin(), stalled_.end()}; }

 private:
  LastHeard heard_;
  std::map<Rank, Seconds> waited_;  // how long each probe has been unanswered
  std::set<Rank> stalled_;
  std::map<ClientId, Seconds> asked_at_;
  std::optional<Seconds> usual_s_;  // a moving average of the time from a model to its update
  Seconds looked_at_ = 0;
};

}  // namespace gossamer
