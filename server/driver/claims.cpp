#include "server/driver/claims.h"

#include "comms/codec.h"

namespace gossamer {

Claims::Answer Claims::judge(const Holder& holder, const Message& hello) {
  // A server that was paused reads the connections of earlier attempts in any order.
  if (const std::uint64_t attempt = hello.frame.header.sequence; are_of_one_process(holder.attempt, attempt))
    return attempt < holder.attempt ? Answer::waits : Answer::takes_over;
  if (!is_alive(holder, hello)) return Answer::waits;
  since_.erase(hello.from);
  return Answer::is_refused;
}

bool Claims::is_alive(const Holder& holder, const Message& hello) {
  return transport_.has_heard(holder.rank, since_.try_emplace(hello.from, hello.arrived).first->second);
}

}  // namespace gossamer
