#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>

#include "comms/joining/run_description.h"
#include "comms/transport.h"

// Both ends of a client's first, short connection (docs/internals/wire_format.md).
namespace gossamer {

// Wraps `listener` so that its receive() itself answers requests for the run's description.
std::unique_ptr<Transport> describing(std::unique_ptr<Transport> listener, const RunDescription& description);

struct DescriptionRequest {
  ClientId client = kUnassignedClient;
  std::chrono::duration<double> patience{};
  std::function<bool()> stop_requested = [] { return false; };
  bool skips_ended_run = false;  // wait for the next run, since the client took part in the ended one
};

// Fetches the run's description. Returns nothing after a request to stop, or if the server has none. Throws
// ConfigError for a refusal, and RunError for a silent server or an invalid description.
std::optional<RunDescription> ask_for_description(Transport& server, const DescriptionRequest& request);

}  // namespace gossamer
