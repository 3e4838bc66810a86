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

  // Receives like Transport::receive(), but first returns the messages that is_cancelled() has queued.
  Result<Message> receive(Clock::time_point deadline);
  // Returns whether the client's round is cancelled, or the run is over. Polls at most every few
  // milliseconds, and queues all other messages in order.
  bool is_cancelled(ClientId client, Round round);

 private:
  Transport& transport_;
  std::deque<Result<Message>> queued_;
  Clock::time_point last_poll_;
};

}  // namespace gossamer
