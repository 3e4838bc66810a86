#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "peers/peer_protocol.h"

namespace gossamer {

// The interface through which a PeerLoop trains its peers. A peer has one round of work at a time. All calls
// come from the loop's thread.
class VirtualPeers {
 public:
  // The floats that peers exchange in each local step.
  struct StepExchange {
    std::size_t summed = 0;
    std::size_t gathered = 0;
    std::int64_t steps = 1;  // local steps per round
    std::span<const RoutedMessages> means{};
  };
  virtual ~VirtualPeers() = default;

  virtual std::int64_t examples(ClientId client) const = 0;
  virtual void begin(const PeerProtocol::Train& work) = 0;
  // These two are as in VirtualClients.
  virtual bool may_report_samples() const { return false; }
  virtual std::int64_t reported_samples(ClientId /*client*/) { return 0; }
  // Waits for a peer's update, and returns it.
  virtual Result<PrivateUpdate> outcome(ClientId client) = 0;

  // Returns whether peers exchange gradients while they train. The functions below serve only such peers.
  virtual bool exchanges_gradients() const { return false; }
  // Returns the peer's examples per step over client.batch_size, if a round has a given number of steps.
  virtual double relative_batch(ClientId /*client*/) const { return 1; }
  // Waits until all peers have trained, and returns their traffic per step.
  virtual StepExchange wait_for_all() { return {}; }
  // Returns the bytes that a peer has exchanged since the last call.
  virtual ExchangeBytes take_exchanged_bytes(ClientId /*client*/) { return {}; }
};

}  // namespace gossamer
