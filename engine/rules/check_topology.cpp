#include "comms/copies/copy_codec.h"
#include "comms/topologies/gossip.h"
#include "comms/topologies/route_checks.h"
#include "compression/model_codec.h"
#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/features.h"
#include "engine/settings/configuration.h"
#include "server/shards/sharded_coordinator.h"
#include "server/tree/edge_aggregator.h"

namespace gossamer {

void check_number_of_peers(const Options& options) {
  const std::string chosen = setting_with_value(options, "topology.name");
  const std::int64_t clients = options.integer("data.clients");
  constexpr std::int64_t kMostPeers = 65'536, kMostPairwisePeers = 8192;
  refuse_if(
      clients > kMostPeers, options, "data.clients",
      "with " + chosen + " each has a model of its own; expected at most " + std::to_string(kMostPeers));
  const bool has_pairs = is_gossip_run(options)
                             ? options.text("topology.graph") == "complete"
                             : !has_reduction_tree(options) && !is_added(options, "topology.name");
  refuse_if(has_pairs && clients > kMostPairwisePeers, options, "data.clients",
            "with " + (is_gossip_run(options) ? setting_with_value(options, "topology.graph") : chosen) +
                " a round has messages for each pair of peers; expected at most " +
                std::to_string(kMostPairwisePeers));
  refuse_if(options.integer("sync.backup_workers") >= clients, options, "sync.backup_workers",
            "with " + chosen + " they are among the peers; expected less than " +
                setting_with_value(options, "data.clients"));
}

void check_routes(const Options& options, const Topology& topology) {
  const std::int64_t clients = options.integer("data.clients");
  static_cast<void>(topology.all_reduce_routes(0, static_cast<int>(clients)));  // validates the topology
  if (is_added(options, "topology.name")) {
    if (const auto fault = fault_of_routes(topology, static_cast<int>(clients)))
      refuse(setting_with_value(options, "topology.name") + ", with " +
             setting_with_value(options, "data.clients") + ": " + *fault);
  }
  if (topology.kind() != TopologyKind::gossip) return;
  static_cast<void>(topology.gossip_plan(static_cast<int>(clients)));  // validates the graph
}

void check_min_peers(const Options& options, RunsIn place) {
  const char* const key = "topology.min_peers";
  const std::int64_t least = options.integer(key);
  if (least == 0) return;
  refuse_if(least > options.integer("data.clients"), options, key,
            "expected at most " + setting_with_value(options, "data.clients"));
  refuse_if(place == RunsIn::simulation || place == RunsIn::mpi, options, key,
            "only the peers of gossamer client can be lost and join again; leave it out");
  refuse_if(options.integer("cohort.min_size") > least, options, "cohort.min_size",
            "asks for more peers than " + setting_with_value(options, key) + "; leave it out");
}

void check_tree(const Options& options, const TreePlan& plan) {
  const std::string chosen = "topology.name = tree ";
  refuse_if(
      options.integer("server.id") >= plan.aggregators(), options, "server.id",
      chosen + "has " + std::to_string(plan.aggregators()) + " aggregators here; expected less than that");
  tree_sync_mode(options, plan, plan.aggregator(0));  // refuses an invalid list
  refuse_if(options.flag("run.resume") && !can_resume_tree(options), options, "run.resume",
            chosen +
                "can only be resumed with sync.mode = bsp, topology.tree.sync = bsp, no topology.tree.filter "
                "and no secure aggregation, since its aggregators save no state; leave it out");
}

bool can_resume(const Options& options) {
  if (has_aggregator_tree(options)) return can_resume_tree(options) && !sends_differences(options);
  return options.text("topology.gossip.method") != "gaia" || in_lockstep(options);
}

void check_shards(const Options& options) {
  const std::int64_t shards = options.integer("server.shards");
  const std::string chosen = setting_with_value(options, "server.shards");
  if (options.integer("server.replicas") > 0) {
    refuse_if(shards < CopyPlan::kLeastShards, options, "server.replicas",
              "the shards beside shard 0 hold each other's replicas, and " + chosen +
                  " has too few; use at least 3 shards");
    refuse_if(options.integer("server.checkpoint_every") == 0, options, "server.replicas",
              "the copy of shard 0 is its journal; use server.checkpoint_every of at least 1");
  }
  if (shards == 1) return;
  refuse_if(options.integer("server.id") >= shards, options, "server.id", "expected less than " + chosen);
  check_elementwise(options);
}

void check_data_parallel(const Options& options) {
  check_feature(options, "data_parallel");
  if (!options.given("data.clients"))
    throw Coded(ConfigError("data.clients: not set; expected the number of peers"),
                {FailureCode::unset, "data.clients"});
  const std::int64_t peers = options.integer("data.clients");
  for (const char* key : {"topology.min_peers", "server.start_clients"})
    refuse_if(options.integer(key) > peers, options, key,
              "expected at most " + setting_with_value(options, "data.clients"));
  if (options.text("algorithm.name") == "sync_sgd") check_feature(options, "data_parallel_gradients");
}

void check_fragments(const Options& options) {
  refuse_if(options.integer("client.local_steps") < 1, options, "client.local_steps", "expected 1 or more");
  const std::int64_t between =
      options.integer("client.local_steps") / options.integer("algorithm.diloco.fragments");
  refuse_if(between < 1, options, "algorithm.diloco.fragments",
            "expected at most " + setting_with_value(options, "client.local_steps"));
  refuse_if(options.integer("algorithm.diloco.overlap_steps") > between, options,
            "algorithm.diloco.overlap_steps",
            "expected at most " + std::to_string(between) + ", the steps between two fragments");
}

}  // namespace gossamer
