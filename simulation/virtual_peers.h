#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "peers/peer_protocol.h"

namespace gossamer {

// The real work behind the peers of a PeerLoop. A peer has one round of work at a time. All calls come from
// the loop's thread.
class VirtualPeers {
 public:
  // The floats that peers exchange in each local step.
  struct StepExchange {
    std::size_t summed = 0;
    std::size_t gathered = 0;
    std::int64_t steps = 1;  // per round
    std::span<const RoutedMessages> means{};
  };
  virtual ~VirtualPeers() = default;

  virtual std::int64_t examples(ClientId client) const = 0;
  virtual void begin(const PeerProtocol::Train& work) = 0;
  // Waits for the update.
  virtual Result<PrivateUpdate> outcome(ClientId client) = 0;

  // The rest is for peers that exchange gradients while they train.
  virtual bool exchanges_gradients() const { return false; }
  // Waits until all of them have trained.
  virtual StepExchange wait_for_all() { return {}; }
  // The bytes of a peer since the last call.
  virtual ExchangeBytes take_bytes(ClientId /*client*/) { return {}; }
};

}  // namespace gossamer
