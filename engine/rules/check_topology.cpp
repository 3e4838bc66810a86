#include "client/trainers/presets.h"
#include "comms/copies/copy_codec.h"
#include "core/kept_momentum.h"
#include "engine/rules/configuration_checks.h"
#include "server/edge_aggregator.h"
#include "server/sharded_coordinator.h"

namespace gossamer {
namespace {

// Keys that only work where somebody stands above the participants.
void check_no_server(Options& options, const std::string& chosen, const AlgorithmTraits& algorithm) {
  options.preset("server.optimizer", "sgd", chosen);
  options.preset("server.lr", "1", chosen);
  if (const std::string& aggregator = options.text("server.aggregator");
      !aggregators().make(options)->traits().linear)
    refuse("server.aggregator = " + aggregator + ": " + chosen +
           " uses all-reduce or gossip in place of a server; use topology.name = parameter_server, or "
           "server.aggregator = " +
           aggregators_with(&AggregatorTraits::linear));
  const auto refuse_if = [&](const char* key, bool unfit) {
    if (options.given(key) && unfit)
      refuse(std::string(key) + " = " + options.raw(key) + ": " + chosen +
             " has no server that could go on without a peer; leave it out, or use topology.name = "
             "parameter_server");
  };
  refuse_if("cohort.deadline_s", options.real("cohort.deadline_s") > 0);
  refuse_if("cohort.wait_s", options.real("cohort.wait_s") > 0);
  refuse_if("server.start_clients", options.integer("server.start_clients") > 0);
  refuse_if("devices.dropout", options.real("devices.dropout") > 0);
  if (options.text("sync.mode") == "bsp" && options.integer("sync.backup_workers") > 0)
    refuse("sync.backup_workers = " + options.raw("sync.backup_workers") + ": " + chosen +
           " waits for every peer; use topology.name = parameter_server");
  if (options.real("devices.straggler_slowdown") <= 1 && !algorithm.keeps_partial_work)
    refuse_if("devices.straggler_fraction", options.real("devices.straggler_fraction") > 0);
  for (const char* key : {"sync.staleness_weight", "sync.correction"}) {
    if (options.text(key) != "constant" && options.text(key) != "none")
      refuse(std::string(key) + " = " + options.text(key) + ": " + chosen +
             " has no server that could weigh old updates; use topology.name = parameter_server");
  }
}

void check_gaia(Options& options, bool lockstep) {
  const std::string chosen = "topology.gossip.method = gaia";
  const auto refuse_if = [&](bool unfit, const char* key, const std::string& why) {
    if (unfit) refuse(std::string(key) + " = " + options.raw(key) + ": " + why);
  };
  if (options.text("topology.gossip.method") != "gaia") {
    for (const char* key : {"topology.gossip.significance", "topology.gossip.max_lead"})
      refuse_if(options.changed(key), key, "only used with " + chosen);
    return;
  }
  options.preset("topology.graph", "complete", chosen);
  for (const char* key : {"compression.down", "topology.gossip.overlap", "topology.gossip.probability",
                          "topology.gossip.weights"}) {
    refuse_if(options.changed(key), key,
              chosen + " sends its significant updates to all centres after each round; leave it out");
  }
  refuse_if(lockstep && options.changed("topology.gossip.max_lead"), "topology.gossip.max_lead",
            "in synchronous rounds no centre leads; use sync.mode = async");
  refuse_if(keeps_momentum(options), "client.optimizer_state",
            "with " + chosen + " a peer keeps its residual alone; use client.optimizer_state = reset");
  refuse_if(!lockstep && options.flag("run.resume"), "run.resume",
            "with " + chosen + " and sync.mode = async no checkpoint has the updates under way; only a run " +
                "with sync.mode = bsp can be resumed");
}

}  // namespace

// What peers ask of the rest of the configuration.
void check_peers(Options& options, const Topology& topology, const AlgorithmTraits& algorithm) {
  const std::string chosen = "topology.name = " + options.text("topology.name");
  const std::int64_t clients = options.integer("data.clients");
  constexpr std::int64_t kMostPeers = 65'536;
  if (clients > kMostPeers)
    refuse("data.clients = " + std::to_string(clients) + ": with " + chosen +
           " each has a model of its own; expected at most " + std::to_string(kMostPeers));
  preset_whole_cohort(options, chosen);
  check_no_server(options, chosen, algorithm);
  static_cast<void>(topology.all_reduce_routes(0, static_cast<int>(clients)));  // throws where they cannot
  if (topology.kind() != TopologyKind::gossip) return;
  options.preset("server.weighting", "uniform", chosen);
  const bool lockstep = options.text("sync.mode") == "bsp";
  check_gaia(options, lockstep);
  const std::string method = "topology.gossip.method = " + options.text("topology.gossip.method");
  const bool learns = options.text("topology.gossip.method") == "codistillation";
  if (learns && algorithm.needs != AlgorithmTraits::Needs::neighbours)
    refuse(method +
           ": leaves each peer with its own model, and algorithm.name = " + options.text("algorithm.name") +
           " learns from no other; use algorithm.name = codistillation, or topology.gossip.method = " +
           (lockstep ? "d_psgd" : "pairwise"));
  if (learns && options.flag("topology.gossip.overlap"))
    refuse("topology.gossip.overlap = true: with " + method +
           " a round begins with the neighbours' models; use sync.mode = async, which waits for none");
  if (lockstep && options.text("topology.gossip.method") == "go_sgd")
    refuse(method +
           ": sends when it likes, which sync.mode = bsp does not allow; use sync.mode = async, or "
           "topology.gossip.method = d_psgd");
  if (!lockstep && options.text("topology.gossip.method") == "d_psgd")
    refuse(method + ": mixes synchronously; use sync.mode = bsp, or topology.gossip.method = pairwise");
  if (!lockstep && options.flag("topology.gossip.overlap"))
    refuse(
        "topology.gossip.overlap = true: sync.mode = async has no rounds in which everybody exchanges; use "
        "sync.mode = bsp");
  if (lockstep && options.real("topology.gossip.probability") < 1)
    refuse("topology.gossip.probability = " + options.raw("topology.gossip.probability") +
           ": synchronous peers exchange in every round; use sync.mode = async");
  static_cast<void>(topology.gossip_plan(static_cast<int>(clients)));  // throws where they cannot
}

// What a tree asks of the rest of the configuration.
void check_tree(const Options& options, const TreePlan& plan) {
  const std::string chosen = "topology.name = tree";
  const auto refuse_given = [&](const char* key, bool given, const std::string& why) {
    if (given) refuse(std::string(key) + " = " + options.raw(key) + ": " + chosen + ' ' + why);
  };
  refuse_given("cohort.size", options.integer("cohort.size") > 0,
               "draws a cohort at each of the lowest aggregators; use cohort.fraction");
  refuse_given("cohort.deadline_s", options.real("cohort.deadline_s") > 0,
               "has rounds on several levels, and no deadline for them; leave it out");
  refuse_given("sync.backup_workers", options.integer("sync.backup_workers") > 0,
               "starts all its aggregators in every round; use topology.name = parameter_server");
  refuse_given("server.start_clients", options.integer("server.start_clients") > 0,
               "begins when all its aggregators are there; leave it out");
  refuse_given("server.id", options.integer("server.id") >= plan.aggregators(),
               "has " + std::to_string(plan.aggregators()) + " aggregators here; expected less than that");
  tree_sync_mode(options, plan, plan.aggregator(0));  // refuses an invalid list
  refuse_given("run.resume", options.flag("run.resume") && !can_resume_tree(options),
               "goes on from a checkpoint with sync.mode = bsp and topology.tree.sync = bsp, without "
               "topology.tree.filter and secure aggregation, only: what aggregators keep is not saved");
}

// What a server in several shards asks of the rest of the configuration.
void check_shards(const Options& options, const AlgorithmTraits& algorithm) {
  const std::int64_t shards = options.integer("server.shards");
  const std::string chosen = "server.shards = " + std::to_string(shards);
  const std::string& topology = options.text("topology.name");
  if (options.integer("server.id") >= 0 && shards == 1 && topology != "tree") {
    refuse(
        "server.id = " + options.raw("server.id") +
        ": only used with topology.name = tree, or server.shards above 1; here topology.name = " + topology);
  }
  if (options.integer("server.replicas") > 0) {
    if (shards < CopyPlan::kLeastShards)
      refuse("server.replicas = 1: the shards beside shard 0 hold each other's copies, and " + chosen +
             " has too few; use at least 3");
    if (!options.flag("server.journal") || options.integer("server.checkpoint_every") == 0)
      refuse(
          "server.replicas = 1: the copy of shard 0 is its journal; use server.journal = true, and "
          "server.checkpoint_every of at least 1");
  }
  if (shards == 1) return;
  if (topology != "parameter_server")
    refuse(chosen + ": topology.name = " + topology +
           (topology == "tree" ? " divides the clients among aggregators, not the model"
                               : " has no server whose model could be divided") +
           "; use topology.name = parameter_server");
  if (options.integer("server.id") >= shards)
    refuse("server.id = " + options.raw("server.id") + ": expected less than " + chosen);
  if (algorithm.reports_on_tau)
    refuse(chosen + ": algorithm.name = " + options.text("algorithm.name") +
           " goes back to an earlier model, which only a single server keeps; use server.shards = 1");
  check_elementwise(options);
}

}  // namespace gossamer
