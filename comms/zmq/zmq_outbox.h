#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <map>

#include "comms/payloads/long_payloads.h"
#include "comms/zmq/zmq_wire.h"

namespace gossamer {

// The frames that wait to be written to a wire, in order for each peer. Used only by the I/O thread.
class ZmqOutbox {
 public:
  void add(Outgoing outgoing) { queues_[outgoing.to].frames.push_back(std::move(outgoing)); }
  // Queues a frame of the transport itself, which may go between the parts of a long payload.
  void add_between(Outgoing outgoing) { queues_[outgoing.to].between.push_back(std::move(outgoing)); }

  using Told = std::function<void(Rank peer, std::size_t frames, bool gone)>;
  // Writes all frames that can be sent. `told` learns how many frames of add() left a peer's queue, and
  // whether the peer is gone. Returns false if a peer's socket had no room, so that writing must be retried.
  bool write(Wire& wire, const Told& told);

  // Takes a peer's request for more of the long payload that it is being sent. Returns false if invalid.
  bool hear(Rank from, const FrameHeader& want);
  // Returns whether a heartbeat has to go between the parts of a long payload, which may stall.
  bool needs_heartbeat(Rank to) const;
  void drop(Rank peer) { queues_.erase(peer); }

 private:
  struct Queue {
    std::deque<Outgoing> between;
    std::deque<Outgoing> frames;
    std::optional<OutgoingPayload> payload;  // the transfer of the first of `frames`
  };
  enum class Progress { done, waits, blocked, gone };
  static Progress write_between(Wire& wire, Queue& queue);
  Progress write_first_queued(Wire& wire, Queue& queue);

  std::map<Rank, Queue> queues_;
  std::shared_ptr<const void> group_ = std::make_shared<char>();
};

}  // namespace gossamer
