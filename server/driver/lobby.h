#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "server/members.h"

namespace gossamer {

// Says who is here and who is missing while a run waits for its clients: at once when the first has come,
// then not more often than every few seconds, and now and then where nobody comes.
class Lobby {
 public:
  using Clock = std::chrono::steady_clock;
  using IsHere = std::function<bool(ClientId)>;

  // What there is to say now, if anything. `needed`: how many have to be here.
  std::optional<std::string> news(const Children& children, std::int64_t population, std::int64_t needed,
                                  const IsHere& is_here, Clock::time_point now);

 private:
  std::int64_t told_ = 0;  // how many were here
  std::optional<Clock::time_point> last_;
};

}  // namespace gossamer
