#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <map>

#include "comms/payloads/long_payloads.h"
#include "comms/zmq_wire.h"

namespace gossamer {

// The frames that wait to be written to a wire, in their order for each peer. The I/O thread's own.
class ZmqOutbox {
 public:
  void add(Outgoing outgoing) { queues_[outgoing.to].frames.push_back(std::move(outgoing)); }
  // A frame that the transport itself sends; it goes between the parts of a long payload.
  void add_between(Outgoing outgoing) { queues_[outgoing.to].between.push_back(std::move(outgoing)); }

  // Writes whatever can leave. `told`: how many frames of add() a peer has fewer, and whether it is gone.
  // False if a peer's socket had no room, so that writing has to be tried again.
  using Told = std::function<void(Rank peer, std::size_t frames, bool gone)>;
  bool write(Wire& wire, const Told& told);

  // What a peer wants of the long payload that is on its way to it; false if that is impossible.
  bool hear(Rank from, const FrameHeader& want);
  // Whether a heartbeat has to go between the parts of a long payload, which may stand still.
  bool needs_heartbeat(Rank to) const;
  void drop(Rank peer) { queues_.erase(peer); }

 private:
  struct Queue {
    std::deque<Outgoing> between;
    std::deque<Outgoing> frames;
    std::optional<OutgoingPayload> payload;  // of the first of `frames`
  };
  enum class Progress { done, waits, blocked, gone };
  static Progress write_between(Wire& wire, Queue& queue);
  Progress write_first(Wire& wire, Queue& queue);

  std::map<Rank, Queue> queues_;
  std::shared_ptr<const void> group_ = std::make_shared<char>();
};

}  // namespace gossamer
