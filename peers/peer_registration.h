#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "comms/joining/handshake.h"
#include "comms/transport.h"
#include "core/layout.h"
#include "core/options.h"

namespace gossamer {

// The id and the addresses that a peer gets from the rendezvous.
struct Introduction {
  ClientId client = 0;
  std::vector<std::string> addresses;  // by client id
};

// The registrations of one peer. All have the same identity, so that the server lets a later one replace an
// earlier one that still looks alive.
class PeerRegistration {
 public:
  // The peer listens at `address`. With kUnassignedClient the server assigns the id.
  PeerRegistration(Transport& transport, const Options& options, const ParameterLayout& layout,
                   ClientId client, std::string address, std::chrono::duration<double> patience);

  // Registers the peer, and waits for all others. `completed`: its last round, if it has a model. Retries if
  // the connection breaks. Returns nothing if `stop_requested` returns true first. Throws ConfigError on a
  // refusal, and RunError if the server is silent for `patience` or the run is over before it began.
  std::optional<Introduction> run(const std::function<bool()>& stop_requested,
                                  std::optional<Round> completed = std::nullopt);

 private:
  Transport& transport_;
  const Hello hello_;
  const std::string address_;
  Handshake handshake_;
};

}  // namespace gossamer
