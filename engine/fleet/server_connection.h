#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "comms/zmq/zmq_transport.h"
#include "core/options.h"

namespace gossamer {

// A client's connection to its server, which may be in several shards.
struct ServerConnection {
  std::unique_ptr<Transport> transport;
  // Connects to the shards (SessionSettings::reach). Valid as long as `transport`; empty with one shard.
  std::function<void(ClientId, const std::vector<std::string>& addresses)> reach{};
};

// Connects to the server, and honours server.shards and network.emulated_latency_ms.
ServerConnection connect_to_server(const Options& options, const ZmqClientSettings& settings);

}  // namespace gossamer
