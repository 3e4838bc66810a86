#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "core/types.h"

namespace gossamer {

// Decides when to name ranks that give no sign of life. It has no clock of its own.
class SilentRanks {
 public:
  static constexpr Seconds kPatience = 20;
  static constexpr Seconds kRepeat = 600;
  static constexpr int kPromptWarnings = 3;  // per rank, so that long rounds do not fill the log

  // Watches the rank from now on.
  void hear(Rank rank, std::string host) {
    State& state = ranks_[rank];
    state.host = std::move(host);
    state.heard = now_;
    if (state.warnings < kPromptWarnings) state.quiet_until = 0;
  }

  // Returns a warning, or an empty text. A long gap between calls was the caller's own work, and counts
  // little.
  std::string pass(Seconds gap) {
    constexpr int kMostNames = 8;
    now_ += std::min<Seconds>(gap, 2);
    std::string names;
    int count = 0;
    for (auto& [rank, state] : ranks_) {
      if (now_ - state.heard < kPatience || now_ < state.quiet_until) continue;
      state.quiet_until = now_ + kRepeat;
      ++state.warnings;
      if (++count > kMostNames) continue;
      names += (count > 1 ? ", rank " : "rank ") + std::to_string(rank) + " on " + state.host + " (" +
               std::to_string(static_cast<long long>(now_ - state.heard)) + " s)";
    }
    if (count > kMostNames) names += " and " + std::to_string(count - kMostNames) + " more";
    return count == 0 ? "" : "no message from " + names + ": busy or stalled; the job may be waiting for it";
  }

 private:
  struct State {
    std::string host;
    Seconds heard = 0, quiet_until = 0;
    int warnings = 0;
  };
  std::map<Rank, State> ranks_;
  Seconds now_ = 0;
};

}  // namespace gossamer
