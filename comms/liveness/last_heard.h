#pragma once

#include <map>

#include "core/types.h"

namespace gossamer {

// Records when each rank was last heard, in the caller's time.
class LastHeard {
 public:
  void record_message(Rank rank, Seconds now) { heard_at_[rank] = now; }
  // Returns the ranks that have been silent for `least` or longer, each with the length of its silence.
  std::map<Rank, Seconds> ranks_silent_for(Seconds least, Seconds now) const {
    std::map<Rank, Seconds> silent;
    for (const auto& [rank, at] : heard_at_) {
      if (now - at >= least) silent[rank] = now - at;
    }
    return silent;
  }

 private:
  std::map<Rank, Seconds> heard_at_;
};

}  // namespace gossamer
