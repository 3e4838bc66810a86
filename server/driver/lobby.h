#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "server/members.h"

namespace gossamer {

// Reports which clients are missing while a run waits for them: at once when the first connects, then at most
// every few seconds, and now and then if nothing changes.
class Lobby {
 public:
  using Clock = std::chrono::steady_clock;
  using IsHere = std::function<bool(ClientId)>;

  // Returns the line to log now, if any. `needed`: how many clients must connect.
  std::optional<std::string> news(const Children& children, std::int64_t population, std::int64_t needed,
                                  const IsHere& is_here, Clock::time_point now);
  // Returns who is missing, if the first call of news() was over `limit` ago.
  std::optional<std::string> overdue(const Children& children, std::int64_t population, std::int64_t needed,
                                     const IsHere& is_here, Seconds limit, Clock::time_point now) const;

 private:
  std::int64_t reported_count_ = 0;  // the number of connected clients in the last report
  std::optional<Clock::time_point> first_, last_;
};

}  // namespace gossamer
