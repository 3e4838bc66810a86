#pragma once

#include <chrono>
#include <optional>
#include <set>
#include <utility>

#include "core/types.h"

namespace gossamer {

// The clients that a server had when it was killed. They connect again by themselves; those who have not come
// some time after the first count as lost.
class Returning {
 public:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::seconds kPatience{60};

  void expect(std::set<ClientId> clients) { missing_ = std::move(clients); }
  // Whether it was missing.
  bool comes(ClientId client, Clock::time_point now) {
    if (nobody_yet()) until_ = now + kPatience;
    return missing_.erase(client) > 0;
  }
  // The run's time stands still, so that no deadline passes without anybody.
  bool nobody_yet() const { return !missing_.empty() && !until_; }
  bool misses_anybody() const { return !missing_.empty(); }
  bool is_missing(ClientId client) const { return missing_.contains(client); }
  // Nobody is waited for after it.
  std::set<ClientId> lost(Clock::time_point now) {
    if (!until_ || now < *until_) return {};
    return std::exchange(missing_, {});
  }

 private:
  std::set<ClientId> missing_;
  std::optional<Clock::time_point> until_;
};

}  // namespace gossamer
