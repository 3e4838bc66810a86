#pragma once

#include <deque>
#include <vector>

#include "comms/transport.h"

namespace gossamer {

// A client's incoming messages, which can be searched for a cancellation while the client trains.
class Mailbox {
 public:
  using Clock = Transport::Clock;

  // `transport` outlives the mailbox. `earlier` are received first.
  Mailbox(Transport& transport, std::vector<Message> earlier);

  // As Transport::receive(), with the messages that were set aside first.
  Result<Message> receive(Clock::time_point deadline);
  // Whether this work is cancelled, or the run is over. Looks at most every few milliseconds, and sets all
  // other messages aside, in order.
  bool calls_off(ClientId client, Round round);

 private:
  Transport& transport_;
  std::deque<Result<Message>> set_aside_;
  Clock::time_point last_look_;
};

}  // namespace gossamer
