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

// Both ends of a cut on the connection that a client has to its server anyway.
namespace gossamer {

// Has `edge` answer the frames of devices within receive(), which hands on all others. A device is heard only
// on the connection to which its last model went.
std::unique_ptr<Transport> make_edge_line(std::unique_ptr<Transport> transport,
                                          std::shared_ptr<SplitEdge> edge);

// A device's transport, on which it can wait for the edge while other messages are kept for receive().
class DeviceLine final : public ForwardingTransport {
 public:
  // `patience`: without a byte from the edge.
  DeviceLine(Transport& transport, std::chrono::seconds patience, std::function<bool()> stop_requested);

  // Not set after a stop, a lost connection, or the end of the run. Throws RunError once patience is over.
  std::optional<Frame> ask(const Frame& question);
  Result<Message> receive(Clock::time_point deadline) override;

 private:
  std::chrono::seconds patience_;
  std::function<bool()> stop_requested_;
  std::deque<Result<Message>> kept_;
};

struct DeviceEnd {
  std::string reason;   // "signal" after a stop
  bool is_out = false;  // the last of its clients has failed or was thrown out
};

// Takes part in a run until its end. Throws like ClientSession::next().
DeviceEnd serve_as_device(const Options& options, SplitDevice& device, Transport& transport,
                          SessionSettings settings, HostedData data,
                          const std::function<bool()>& stop_requested);

}  // namespace gossamer
