#include "server/driver/claims.h"

#include "comms/codec.h"

namespace gossamer {

Claims::Answer Claims::judge(const Holder& holder, const Message& hello) {
  // A server that was paused reads the connections of earlier attempts in any order.
  if (const std::uint64_t attempt = hello.frame.header.sequence; are_of_one_process(holder.attempt, attempt))
    return attempt < holder.attempt ? Answer::waits : Answer::takes_over;
  const auto came = since_.try_emplace(hello.from, hello.arrived).first;
  if (!transport_.has_heard(holder.rank, came->second)) return Answer::waits;
  since_.erase(came);
  return Answer::is_refused;
}

}  // namespace gossamer
