#include "engine/rules/configuration_checks.h"
#include "engine/rules/features.h"

namespace gossamer {

void settle_data_parallel(Options& options) {
  options.set_default("algorithm.name", "sync_sgd");
  options.set_default("topology.name", "ring");
  options.set_default("topology.min_peers", "1");
  check_feature(options, "data_parallel");
  if (!options.given("data.clients")) refuse("data.clients: not set; expected the number of peers");
  const std::int64_t peers = options.integer("data.clients");
  if (options.integer("topology.min_peers") == 0) options.set("topology.min_peers", std::to_string(peers));
  for (const char* key : {"topology.min_peers", "server.start_clients"})
    refuse_if(options.integer(key) > peers, options, key,
              "expected at most " + with_value(options, "data.clients"));
  if (options.text("algorithm.name") == "sync_sgd") {
    check_feature(options, "data_parallel_gradients");
    options.set("client.local_steps", "1");
  } else {
    rules_of_algorithm(options).preset(options);
    refuse_if(options.integer("client.local_steps") < 1, options, "client.local_steps", "expected 1 or more");
  }
  options.check_methods();
  check_compression(options, *topologies().make(options));
}

}  // namespace gossamer
