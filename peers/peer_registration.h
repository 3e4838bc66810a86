#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "comms/transport.h"
#include "core/layout.h"
#include "core/options.h"

namespace gossamer {

// The id and the addresses that a peer gets from the rendezvous.
struct Introduction {
  ClientId client = 0;
  std::vector<std::string> addresses;  // by client id
};

// Registers a peer that listens at `address`, and waits for all others. With kUnassignedClient the server
// assigns the id. Retries if the connection breaks. Returns nothing if `stop_requested` returns true first.
// Throws ConfigError on a refusal, and RunError if the server is silent for `patience` or the run is over
// before it began.
std::optional<Introduction> register_peer(Transport& transport, const Options& options,
                                          const ParameterLayout& layout, ClientId client,
                                          const std::string& address, std::chrono::duration<double> patience,
                                          const std::function<bool()>& stop_requested);
// Registers a peer again after it lost its connection. `completed`: its last round, if it has a model.
std::optional<Introduction> register_peer(Transport& transport, const Options& options,
                                          const ParameterLayout& layout, ClientId client,
                                          const std::string& address, std::chrono::duration<double> patience,
                                          const std::function<bool()>& stop_requested,
                                          std::optional<Round> completed);

}  // namespace gossamer
