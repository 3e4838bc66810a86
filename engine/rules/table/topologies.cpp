#include "engine/rules/table/feature_list.h"

namespace gossamer::table {

void add_topology_features(FeatureList& t) {
  const Condition peers = !is_topology(TopologyKind::server);
  const Condition drops_stragglers =
      setting_is("devices.straggler_slowdown", "1") && setting_is("devices.partial_work", "drop");
  const Condition elastic = !setting_is("topology.min_peers", "0"),
                  one_shard = setting_is("server.shards", "1");
  const std::string alone = "{} has no server that could go on without a peer";
  const std::string unweighed = "{} has no server that could weigh old updates";
  t.topic = "Trees";
  t.feature("tree", setting_is("topology.name", "tree"), {{"topology.name", "tree"}});
  t.require_default("cohort.size", "{} draws a cohort at each of the lowest aggregators", "cohort.fraction");
  t.require_default("cohort.deadline_s", "{} has rounds on several levels, and no deadline for them");
  t.require_default("sync.backup_workers", "{} starts all its aggregators in every round", kOneServer);
  t.require_default("server.start_clients", "{} begins when all its aggregators are there");

  t.topic = "Peers";
  t.feature("peers", peers);
  t.require("server.aggregator", linear_aggregators(), "{} uses all-reduce or gossip in place of a server",
            kOneServer);
  t.require_default("cohort.deadline_s cohort.wait_s server.start_clients devices.dropout", alone,
                    kOneServer);
  t.require("sync.staleness_weight", "constant", unweighed, kOneServer);
  t.require("sync.correction", "none", unweighed, kOneServer);

  t.feature("peers_without_partial_work", peers && drops_stragglers);
  t.require_default("devices.straggler_fraction", alone, kOneServer);

  t.feature("late_peers", is_set("sync.backup_workers") && peers);
  t.require("sync.late", "cancel", "with {} a late peer stops and sends what it has");
  t.exclude("algorithm.name", algorithms_with_trait(&AlgorithmTraits::exchanges_gradients),
            "all peers make each step together, so with {} none can stop early");

  t.feature("all_reduce", is_topology(TopologyKind::all_reduce), {{"topology.name", "ring"}});
  t.require("compression.down", "none", "{} sends updates only", "compression.up");

  t.feature("no_all_reduce", !is_topology(TopologyKind::all_reduce));
  t.require("compression.all_reduce", "auto fitted", "{} has no all-reduce among peers",
            "topology.name = ring or all_to_all");

  t.feature("mpi_all_reduce", is_topology(TopologyKind::library_all_reduce));
  t.require_default("compression.up compression.down", "{} uses MPI's all-reduce of 32-bit floats",
                    "topology.name = ring");

  t.feature("elastic_peers", elastic, {{"topology.name", "ring"}, {"topology.min_peers", "2"}});
  t.require("topology.name", "ring all_to_all", "has no memberships, which {} needs");
  t.require("sync.mode", modes_and_similar_added("bsp"),
            "with {} peers agree on each all-reduce before they train on");
  t.require_default("sync.backup_workers", "with {} peers agree on who takes part in a round");
  t.require("privacy.placement", "none",
            "with {} a restarted peer may release a round twice, and epsilon counts each round once");

  t.feature("fixed_peers", !elastic);
  t.require_default("server.peers_timeout_s", "only used with topology.min_peers");

  t.feature("no_data_parallel",
            described_condition("topology.stuck_timeout_s", is_set("topology.stuck_timeout_s").test,
                                "set outside data-parallel training"));
  t.require_default("topology.stuck_timeout_s", "only used in data-parallel training");

  t.topic = "Shards";
  t.feature("shards", !one_shard, {{"server.shards", "3"}});
  t.require("topology.name", "parameter_server",
            "{} divides a server's model, but a tree divides the clients, and peers have no server");
  t.exclude("algorithm.name", algorithms_with_trait(&AlgorithmTraits::reports_on_tau),
            "goes back to an earlier model, which no server keeps with {}", "server.shards = 1");

  t.feature("single_server", !setting_is("topology.name", "tree") && one_shard);
  t.require_default("server.id", "only used with topology.name = tree, or server.shards above 1; here {}");

  t.feature("copies", is_set("server.replicas"), {{"server.shards", "3"}, {"server.replicas", "1"}});
  t.require("server.journal", "true", "with {} the copy of shard 0 is its journal");
}

void add_gossip_features(FeatureList& t) {
  const char* const method = "topology.gossip.method";
  const Condition gossip = is_topology(TopologyKind::gossip), gaia = setting_is(method, "gaia");
  const Condition lockstep = has_synchronous_rounds();
  const std::string learners = algorithms_matching(
      [](const AlgorithmRules& rules) { return rules.traits.needs == AlgorithmTraits::Needs::neighbours; });
  const std::string async = "sync.mode = async", bsp = "sync.mode = bsp";
  t.topic = "Gossip";
  t.feature("gossip", gossip, {{"topology.name", "gossip"}});

  t.feature("gossip_with_compressed_updates", gossip && !setting_is("compression.up", "none"));
  t.exclude("compression.up", "auto adacomp esgd", "is for updates, and {} sends models");
  t.suggest_values("one_bit top_k");
  t.require("compression.error_feedback", "auto on",
            "with {} each difference has what the last one left out");
  t.require("compression.momentum_correction", "auto off", "is for updates, and {} sends models");

  t.feature("no_gaia", !gaia);
  t.require_default("topology.gossip.significance topology.gossip.max_lead",
                    "only used with topology.gossip.method = gaia");

  t.feature("gaia", gaia);
  t.require_default(
      "compression.down topology.gossip.overlap topology.gossip.probability topology.gossip.weights",
      "{} sends its significant updates to all centres after each round");

  t.feature("synchronous_gaia", gaia && lockstep);
  t.require_default("topology.gossip.max_lead", "in synchronous rounds no centre leads", async);

  t.feature("asynchronous_gaia", gaia && !lockstep);
  t.require("sync.mode", "bsp async", "with {} topology.gossip.max_lead bounds the staleness");
  t.require_default("run.resume", "with {} no checkpoint has the updates under way", bsp);

  t.feature("codistillation", setting_is(method, "codistillation"));
  t.require("algorithm.name", learners, "learns from no other peer, and {} leaves each with its own model");
  t.require_default("topology.gossip.overlap", "with {} a round begins with the neighbours' models", async);

  t.feature("synchronous_gossip", lockstep && gossip);
  t.exclude(method, "go_sgd", "sends at any time, which {} does not allow", async);
  t.suggest_values("d_psgd pairwise");
  t.require_default("topology.gossip.probability", "synchronous peers exchange in every round", async);

  t.feature("asynchronous_gossip", !lockstep && gossip);
  t.exclude(method, "d_psgd", "mixes synchronously", bsp);
  t.suggest_values("pairwise");
  t.require_default("topology.gossip.overlap", "{} has no rounds in which everybody exchanges", bsp);
}

void add_round_features(FeatureList& t) {
  const Condition server = is_topology(TopologyKind::server);
  const std::string weighing = "sync.mode = async or buffered";
  const std::string draws = "{} draws the cohorts of one server's synchronous rounds";
  const std::string uniform = "cohort.sampler = uniform";
  t.topic = "Rounds and cohorts";
  t.feature("bounded_staleness", setting_is("sync.mode", modes_and_similar_added("bsp ssp")));
  t.require("sync.staleness_weight", "constant", "{} bounds staleness in place of weighing it", weighing);
  t.require("sync.correction", "none", "{} bounds staleness in place of correcting it", weighing);

  t.feature("stale_synchronous", setting_is("sync.mode", modes_and_similar_added("ssp")),
            {{"sync.mode", "ssp"}});

  t.feature("backup_workers", is_set("sync.backup_workers"), {{"sync.backup_workers", "1"}});

  t.feature("asynchronous", !has_synchronous_rounds(), {{"sync.mode", "async"}});
  t.require_default("cohort.deadline_s", "{} has no synchronous rounds that a deadline could end");

  const std::string configured = "sync.local_steps = configured";
  t.feature("equal_steps", setting_is("sync.local_steps", "equal"));
  t.require("topology.name", "parameter_server", "{} needs one server that hears all sizes", configured);
  t.require("privacy.mechanism privacy.secure_aggregation", "none", "hides the sizes that {} needs",
            configured);
  t.require_default("client.local_steps server.tensors_only pipeline.stages pipeline.cuts split.cut",
                    "{} sizes the rounds of a built-in loop", configured);
  t.require("algorithm.name", "fedavg fedprox fednova scaffold feddyn", "counts its own steps, without {}",
            configured);

  t.feature("rounds_in_examples", is_set("sync.total_examples"));
  t.require("sync.mode", modes_and_similar_added("async buffered"), "has whole rounds without {}");
  t.require("server.weighting", "examples", "counts no examples, which {} needs");
  t.require("privacy.mechanism", "none", "hides the sizes that {} needs");
  t.require("topology.name", "parameter_server gossip", "{} counts the updates of clients");
  t.require("server.aggregator", linear_aggregators(), "counts no examples, which {} needs");
  t.exclude("algorithm.name", "codistillation", "counts no examples, which {} needs");
  t.require_default("pipeline.stages pipeline.cuts split.cut", "{} counts the updates of whole models");

  t.feature("adaptive_steps", setting_is("sync.local_steps", "adaptive") && server);
  t.require("algorithm.name", algorithms_with_trait(&AlgorithmTraits::reports_on_tau),
            "sends none of the reports that {} needs");

  t.feature("pull_on_request", setting_is("sync.pull", "on_request") && server);
  t.require("algorithm.name", algorithms_with_trait(&AlgorithmTraits::exchanges_on_request),
            "trains the model that it is sent, and {} needs exchanges in between");

  t.feature("special_sampler", !setting_is("cohort.sampler", "uniform"));
  t.require("topology.name", "parameter_server", draws, uniform);
  t.require("sync.mode", modes_and_similar_added("bsp"), draws, uniform);

  t.feature("poisson_cohorts", setting_is("cohort.sampler", "poisson"));
  t.require_default("sync.backup_workers", "with {} everybody who was drawn counts", uniform);

  t.feature("private_turns", setting_is("cohort.sampler", "turns") && has_noise_mechanism());
  t.require_default("split.cut", "with {} a turn is one release, and a device may send its activations again",
                    uniform);

  // The rules of these three features are outside the table: they need the methods' traits or round phases.
  t.feature("robust_aggregation", is_set("server.aggregator"), {{"server.aggregator", "median"}});

  t.feature("personal_layers", is_set("model.personal"), {{"model.personal", "fc3"}});

  t.feature("client_evaluation", setting_is("server.evaluate", "clients"), {{"server.evaluate", "clients"}});

  t.feature("no_client_evaluation", !setting_is("server.evaluate", "clients"));
  t.require_default("data.client_test", "only used with server.evaluate = clients, but {}");
}

}  // namespace gossamer::table
