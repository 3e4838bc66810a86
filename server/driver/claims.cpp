#include "server/driver/claims.h"

#include "comms/codec.h"

namespace gossamer {

Claims::Answer Claims::judge(const Holder& holder, const Message& hello) {
  if (are_of_one_process(holder.attempt, hello.frame.header.sequence)) return Answer::takes_over;
  const auto came = since_.try_emplace(hello.from, hello.arrived).first;
  if (!transport_.has_heard(holder.rank, came->second)) return Answer::waits;
  since_.erase(came);
  return Answer::is_refused;
}

}  // namespace gossamer
