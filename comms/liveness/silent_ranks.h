#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "comms/liveness/last_heard.h"

namespace gossamer {

// Decides when to warn of ranks that send no heartbeats. No clock.
class SilentRanks {
 public:
  static constexpr Seconds kPatience = 20;
  static constexpr Seconds kRepeat = 600;
  // Per rank; further warnings wait kRepeat, or long rounds fill the log.
  static constexpr int kPromptWarnings = 3;

  // Notes a heartbeat, and watches the rank from now on.
  void record_heartbeat(Rank rank, std::string host) {
    State& state = ranks_[rank];
    state.host = std::move(host);
    heard_.record_message(rank, now_);
    if (state.warnings < kPromptWarnings) state.quiet_until = 0;
  }

  // Advances the time by `gap`, and returns a warning or an empty string. A gap counts for at most 2 s, since
  // a longer one was the caller's own work.
  std::string advance_clock(Seconds gap) {
    constexpr int kMostNames = 8;
    now_ += std::min<Seconds>(gap, 2);
    std::string names;
    int count = 0;
    for (const auto& [rank, silence] : heard_.ranks_silent_for(kPatience, now_)) {
      State& state = ranks_[rank];
      if (now_ < state.quiet_until) continue;
      state.quiet_until = now_ + kRepeat;
      ++state.warnings;
      if (++count > kMostNames) continue;
      names += (count > 1 ? ", " : "") + describe(rank, silence);
    }
    if (count > kMostNames) names += " and " + std::to_string(count - kMostNames) + " more";
    return count == 0 ? "" : "no message from " + names + ": busy or stalled; the job may be waiting for it";
  }

  // Returns a rank that has been silent for `limit`, with its host.
  std::optional<std::string> stuck_rank(Seconds limit) const {
    const auto stuck = heard_.ranks_silent_for(limit, now_);
    if (stuck.empty()) return std::nullopt;
    return describe(stuck.begin()->first, stuck.begin()->second);
  }

 private:
  std::string describe(Rank rank, Seconds silence) const {
    return "rank " + std::to_string(rank) + " on " + ranks_.at(rank).host + " (" +
           std::to_string(static_cast<long long>(silence)) + " s)";
  }

  struct State {
    std::string host;
    Seconds quiet_until = 0;
    int warnings = 0;
  };
  LastHeard heard_;
  std::map<Rank, State> ranks_;
  Seconds now_ = 0;
};

}  // namespace gossamer
