#pragma once

#include <chrono>
#include <optional>
#include <set>
#include <utility>

#include "core/types.h"

namespace gossamer {

// The clients that a server had when it was killed. They reconnect by themselves; any still missing kPatience
// after the first reconnection count as lost.
class Returning {
 public:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::seconds kPatience{60};

  void expect(std::set<ClientId> clients) { missing_ = std::move(clients); }
  // Notes that a client has reconnected. Returns whether it was missing.
  bool comes(ClientId client, Clock::time_point now) {
    if (nobody_yet()) until_ = now + kPatience;
    return missing_.erase(client) > 0;
  }
  // Returns whether no expected client is back yet. The run's clock then pauses, so that no deadline passes.
  bool nobody_yet() const { return !missing_.empty() && !until_; }
  bool misses_anybody() const { return !missing_.empty(); }
  bool is_missing(ClientId client) const { return missing_.contains(client); }
  // Returns the clients still missing once the time is up, and stops waiting for them.
  std::set<ClientId> lost(Clock::time_point now) {
    if (!until_ || now < *until_) return {};
    return std::exchange(missing_, {});
  }

 private:
  std::set<ClientId> missing_;
  std::optional<Clock::time_point> until_;
};

}  // namespace gossamer
