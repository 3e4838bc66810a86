#include "engine/server_connection.h"

#include <utility>

#include "comms/zmq_hub.h"
#include "engine/emulated_network.h"

namespace gossamer {

ServerConnection connect_to_server(const Options& options, const ZmqClientSettings& settings) {
  if (options.integer("server.shards") == 1) return {at_a_distance(options, make_zmq_client(settings))};
  auto hub = make_zmq_hub();
  hub->connect(settings);
  const auto reach = [connections = hub.get(), settings](ClientId, const std::vector<std::string>& shards) {
    ZmqClientSettings further = settings;
    for (std::size_t s = 1; s < shards.size(); ++s) {
      further.connect = shards[s];
      connections->connect(further);
    }
  };
  return {at_a_distance(options, std::move(hub)), reach};
}

}  // namespace gossamer
