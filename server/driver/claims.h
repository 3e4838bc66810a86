#pragma once

#include <cstdint>
#include <map>

#include "comms/transport.h"

namespace gossamer {

// Decides about a connection in the name of a client that has one already: it may be the same process after
// its line broke, a restart that came before the loss was noticed, or a second process by mistake.
class Claims {
 public:
  struct Holder {
    Rank rank = 0;
    std::uint64_t attempt = 0;  // of its hello
  };
  enum class Answer {
    takes_over,
    waits,       // for the holder to say something, or to be lost; hellos are said again and again
    is_refused,  // the holder lives
  };

  explicit Claims(const Transport& transport) : transport_(transport) {}

  Answer judge(const Holder& holder, const Message& hello);

 private:
  const Transport& transport_;
  std::map<Rank, Transport::Clock::time_point> since_;  // when who waits came
};

}  // namespace gossamer
