#pragma once

#include <cstdint>
#include <map>

#include "comms/transport.h"

namespace gossamer {

// Decides whether a new connection may take the id of a connected client. It may be the same process after a
// broken link, a restart before the loss was noticed, or a second process started by mistake.
class Claims {
 public:
  struct Holder {
    Rank rank = 0;
    std::uint64_t attempt = 0;  // the attempt number in its hello
  };
  enum class Answer {
    takes_over,
    waits,       // undecided until the holder is heard from or lost; the newcomer keeps asking
    is_refused,  // the holder is alive
  };

  explicit Claims(const Transport& transport) : transport_(transport) {}

  Answer judge(const Holder& holder, const Message& hello);
  // Returns whether the holder was heard after this connection's first hello, and so is another process.
  bool is_alive(const Holder& holder, const Message& hello);

 private:
  const Transport& transport_;
  std::map<Rank, Transport::Clock::time_point> since_;  // when each waiting connection arrived
};

}  // namespace gossamer
