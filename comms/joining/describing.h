#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>

#include "comms/joining/run_description.h"
#include "comms/transport.h"

// Both ends of a client's first, short connection (docs/internals/wire_format.md).
namespace gossamer {

// `listener`, except that it answers questions for the description itself, during receive().
std::unique_ptr<Transport> describing(std::unique_ptr<Transport> listener, const RunDescription& description);

struct DescriptionRequest {
  ClientId client = kUnassignedClient;
  std::chrono::duration<double> patience{};
  std::function<bool()> stop_requested = [] { return false; };
  bool skips_ended_run = false;  // the client has taken part in it, and waits for the next one
};

// Not set after a request to stop, or if the server has no description. Throws ConfigError for a refusal, and
// RunError for a silent server or an invalid description.
std::optional<RunDescription> ask_for_description(Transport& server, const DescriptionRequest& request);

}  // namespace gossamer
