#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "client/session/client_session.h"
#include "comms/messages/final_model.h"
#include "pipeline/split/device.h"
#include "pipeline/split/edge.h"

// Carries activations and gradients between device and edge server, over the client's usual connection.
namespace gossamer {

// Wraps the server's transport so that receive() has `edge` answer the frames that cross the cut, and returns
// all others. A device is heard only on the connection to which its last model went.
std::unique_ptr<Transport> make_edge_transport(std::unique_ptr<Transport> transport,
                                               std::shared_ptr<SplitEdge> edge);

// A device's transport that can wait for the edge server's answer, and keeps other messages for receive().
class DeviceTransport final : public ForwardingTransport {
 public:
  // `patience` is the longest time to wait without a byte from the edge server.
  DeviceTransport(Transport& transport, std::chrono::seconds patience, std::function<bool()> stop_requested);

  // Returns the edge's answer; nothing after a stop, disconnection or the run's end. Timeouts throw RunError.
  std::optional<Frame> ask(const Frame& question);
  Result<Message> receive(Clock::time_point deadline) override;

 private:
  std::chrono::seconds patience_;
  std::function<bool()> stop_requested_;
  std::deque<Result<Message>> kept_;
};

struct DeviceEnd {
  std::string reason;   // "signal" after a stop
  bool is_out = false;  // the last of its clients has failed or was excluded
};

// Takes part in a run as a device until the run ends. Throws like ClientSession::next().
DeviceEnd serve_as_device(const Options& options, SplitDevice& device, Transport& transport,
                          SessionSettings settings, HostedData data,
                          const std::function<bool()>& stop_requested);

}  // namespace gossamer
