#include "engine/fleet/server_connection.h"

#include <utility>

#include "comms/zmq/zmq_hub.h"
#include "engine/fleet/emulated_network.h"

namespace gossamer {

ServerConnection connect_to_server(const Options& options, const ZmqClientSettings& settings) {
  if (options.integer("server.shards") == 1) return {at_a_distance(options, make_zmq_client(settings))};
  auto hub = make_zmq_hub();
  hub->connect(settings);
  const auto known = std::make_shared<std::vector<std::string>>();
  const auto reach = [connections = hub.get(), settings, known](ClientId,
                                                                const std::vector<std::string>& shards) {
    ZmqClientSettings further = settings;
    known->resize(shards.size());
    for (std::size_t s = 1; s < shards.size(); ++s) {
      if (std::exchange((*known)[s], shards[s]) == shards[s]) continue;
      further.connect = shards[s];
      connections->replace(static_cast<Rank>(s), shards[s].empty() ? std::nullopt : std::optional(further));
    }
  };
  return {at_a_distance(options, std::move(hub)), reach};
}

}  // namespace gossamer
