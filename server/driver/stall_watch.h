#pragma once

#include <map>
#include <optional>
#include <vector>

#include "comms/frame.h"
#include "core/options.h"
#include "core/types.h"

namespace gossamer {

// Returns whether a job's server draws its clients around stalled ranks.
bool avoids_stalled_ranks(const Options& options);

// Tells stalled ranks from slow ones. A quiet rank gets a probe, which it answers between two steps. It is
// stalled if that takes much longer than a usual update, and until its next frame. No I/O, no clock.
class StallWatch {
 public:
  struct Findings {
    std::vector<Rank> to_probe;
    std::vector<Rank> stalled;  // newly
  };

  void asked(ClientId client, Seconds now) { asked_at_[client] = now; }
  // A client's update has come, from any rank.
  void updated(ClientId client, Seconds now);
  // Returns whether the rank was stalled.
  bool heard(Rank rank, Seconds now);
  // To be called when no frame is waiting.
  Findings look(Seconds now);
  std::vector<Rank> stalled() const;

 private:
  struct Watched {
    Seconds heard_at = 0;
    std::optional<Seconds> waited{};  // for the answer to a probe
    bool is_stalled = false;
  };

  std::map<Rank, Watched> ranks_;
  std::map<ClientId, Seconds> asked_at_;
  std::optional<Seconds> usual_s_;  // from a model to its update
  Seconds looked_at_ = 0;
};

}  // namespace gossamer
