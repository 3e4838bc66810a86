#include <utility>

#include "core/logging.h"
#include "core/resumed_folder.h"
#include "core/settings/kept_momentum.h"
#include "core/settings/not_covered.h"
#include "core/settings/run_kind.h"
#include "core/settings/split_learning.h"
#include "core/settings/stored_values.h"
#include "core/settings/sync_kind.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/features.h"
#include "pipeline/plan.h"

namespace gossamer {
namespace {

constexpr const char* kPatientSeconds = "600";

bool yields(const Options& options, std::string_view key) {
  return !options.given(key) || (options.source(key).origin == Origin::guessed && !options.is_stored(key));
}

void choose_algorithm(Options& options) {
  const auto choose_if = [&](const char* key, const char* value, const char* algorithm) {
    if (options.text("algorithm.name") == "fedavg" && options.text(key) == value)
      options.set_default("algorithm.name", algorithm, setting_with_value(options, key) + " needs it");
  };
  if (options.flag("server.tensors_only")) return;
  choose_if("topology.gossip.method", "codistillation", "codistillation");
  if (!has_parameter_server(options) || is_pipelined(options)) return;
  choose_if("sync.local_steps", "adaptive", "adaptive_tau");
  choose_if("sync.pull", "on_request", "easgd");
}

void choose_topology(Options& options) {
  using Needs = AlgorithmTraits::Needs;
  const Needs needs = rules_of_algorithm(options).traits.needs;
  const std::string algorithm = setting_with_value(options, "algorithm.name");
  if (options.integer("topology.min_peers") > 0)
    options.set_default("topology.name", "ring", "topology.min_peers needs peers");
  if (needs == Needs::summing_peers)
    options.set_default("topology.name", "ring", algorithm + " needs an all-reduce");
  if (needs == Needs::neighbours)
    options.set_default("topology.name", "gossip", algorithm + " needs neighbours");
}

// Returns whether a setting of the user's rules out a pipeline without a server.
bool needs_server(const Options& options) {
  try {
    check_feature(options, "pipeline_ring");
    return false;
  } catch (const ConfigError& error) {
    const std::string key = failure_of(error).subject;
    return key.empty() || options.source(key).origin != Origin::guessed;
  }
}

void choose_for_pipelines(Options& options) {
  options.set_default("data.clients", "1", "one pipeline");
  if (!options.changed("cohort.size")) options.set_default("cohort.fraction", "1", "every pipeline trains");
  const char* const rack = "stages are linked as in one rack";
  options.set_default("network.up_mbps", "10000", rack);
  options.set_default("network.down_mbps", "10000", rack);
  options.set_default("network.latency_ms", "0.1", rack);
  const std::string& name = options.text("algorithm.name");
  const bool averages = name == "fedavg" || name == "fedsgd" || name == "local_sgd" || name == "sync_sgd";
  const bool is_alone = options.integer("data.clients") == 1 && options.integer("server.shards") == 1 &&
                        averages && !needs_server(options);
  options.set_default("topology.name", is_alone ? "ring" : "parameter_server",
                      "one pipeline needs no server");
  if (averages && in_lockstep(options) && has_momentum(options) && !options.given("client.optimizer_state"))
    options.fit("client.optimizer_state", "keep", "a pipeline's rounds are only epochs");
}

// Each stage of each pipeline has a rank, and so has each shard of a server.
void fit_pipelines_to_ranks(Options& options, int ranks) {
  const std::int64_t stages = stage_count(options);
  const bool has_server = options.given("topology.name") ? has_parameter_server(options) : ranks > stages;
  const std::int64_t pipelines = (ranks - (has_server ? options.integer("server.shards") : 0)) / stages;
  if (pipelines > 0 && pipelines != options.integer("data.clients") && yields(options, "data.clients"))
    options.set_input("data.clients", std::to_string(pipelines), Origin::guessed);
}

}  // namespace

bool adopt_fact(Options& options, const std::string& key, const std::string& value, std::string reason) {
  if (options.raw(key) != value && options.is_stored(key) && !continues_stored_run(options))
    options.forget_stored();
  if (!yields(options, key) && options.raw(key) != value) return false;
  options.fit(key, value, std::move(reason));
  return true;
}

void fit_if_accepted(Options& options, const char* key, const std::string& value, const char* feature,
                     Source source) {
  if (options.given(key)) return;
  Options trial = options;
  trial.set(key, value);
  try {
    check_feature(trial, feature);
  } catch (const ConfigError&) {
    return;
  }
  options.set(key, value, std::move(source));
}

void choose_shape(Options& options) {
  choose_algorithm(options);
  if (is_pipelined(options)) choose_for_pipelines(options);
  choose_topology(options);
}

void withdraw_guesses_of_data(Options& options, RunsIn place) {
  const auto withdraw = [&](const char* key, const char* value, const char* reason) {
    if (options.given(key) && yields(options, key)) options.fit(key, value, reason);
  };
  if (options.text("data.target") == "number") withdraw("data.classes", "", "numbers have no classes");
  // Real sites would each train on a part of their file, or with a scale of their own.
  if (place == RunsIn::zmq || is_private_run(options)) return;
  const bool sends_no_sums =
      is_pipelined(options) || is_split_learning(options) || options.flag("server.tensors_only");
  if (sends_no_sums && options.raw("data.standardize") == "shared")
    withdraw("data.standardize", "true", "these clients send no sums of their features");
  if (is_pipelined(options)) withdraw("data.own", "false", "pipelines divide one data set");
}

void fit_peers_to_ranks(Options& options, int ranks, bool has_sites) {
  const char* const key = "data.clients";
  choose_shape(options);
  if (is_pipelined(options)) return has_sites ? void() : fit_pipelines_to_ranks(options, ranks);
  const TopologyKind kind = topologies().make(options)->kind();
  // The number in a resumed run's configuration is that of its last job.
  if (kind != TopologyKind::server && kind != TopologyKind::gossip && !is_private_run(options) &&
      stored_setting(options, key))
    options.set_input(key, std::to_string(ranks), Origin::guessed);
  // In gossip without backup workers or emulated devices, a rank may have several peers.
  const bool shares_ranks = kind == TopologyKind::gossip && options.integer("sync.backup_workers") == 0 &&
                            !options.flag("devices.emulated");
  if (ranks == 1 || (shares_ranks ? ranks <= options.integer(key) : kind == TopologyKind::server)) return;
  if (options.given(key) && ranks == options.integer(key)) return;
  if (options.flag("data.own") && options.given(key)) {
    // A file for sites has to give their number, even if its data has none.
    if (!options.given("data.dataset") || is_private_run(options) || has_sites) return;
    log_info(setting_with_value(options, key) + ": each rank is a peer, so the data is divided among " +
             std::to_string(ranks));
    if (!continues_stored_run(options)) options.forget_stored();
  } else if (!adopt_fact(options, key, std::to_string(ranks), "")) {
    return;
  }
  options.set_input(key, std::to_string(ranks), Origin::guessed);
}

void choose_for_split_learning(Options& options) {
  if (!is_split_learning(options)) return;
  refuse_if(options.text("client.class_weights") == "balanced", options, "client.class_weights",
            "with split.cut all devices have the same weights; list them");
  options.set("server.journal", "false",
              {Origin::required, "by split.cut: it would lack the edge's half of a round"});
  options.set("model.send", "none",
              {Origin::required, "by split.cut: a device has no use for the whole model"});
  if (!is_private_run(options)) return;
  options.set("split.frozen", "true", {Origin::required, "by private split learning"});
  // Each epoch releases the noisy activations of each example once, as a step of DP-SGD with all examples
  // would.
  for (const char* key : {"privacy.sampling_rate", "privacy.lot_size"}) {
    if (options.real(key) == 0) options.reset(key, "1");
    options.preset(key, "1", "private split learning");
  }
  // Omit the leak of the test split: the guarantee here is for data sets of equal size.
  set_not_covered(options, "split", false);
  set_not_covered(options, "labels");
}

void derive_stage_count(Options& options) {
  if (!is_pipelined(options)) return;
  const std::string stages = std::to_string(stage_count(options));
  refuse_if(options.changed("pipeline.stages") && options.raw("pipeline.stages") != stages, options,
            "pipeline.stages",
            setting_with_value(options, "pipeline.cuts") + " makes " + stages + "; leave one of them out");
  options.fit("pipeline.stages", stages, "by pipeline.cuts");
}

void move_compression_up_to_down(Options& options) {
  const std::string method = options.text("compression.up");
  if (!has_update_compressor(options)) return;
  const std::string& down = options.text("compression.down");
  refuse_if(down != "none" && down != method, options, "compression.down",
            "gossip has one kind of message, and " + setting_with_value(options, "compression.up") +
                " is given too; leave it out");
  const Source gossip{Origin::required, "by gossip, which sends models and no updates"};
  options.set("compression.down", method, gossip);
  options.set("compression.up", "none", gossip);
}

void choose_for_gossip(Options& options) {
  if (!is_gossip_run(options)) return;
  if (!in_lockstep(options))
    options.set_default("topology.gossip.method", "pairwise", "peers do not wait for all neighbours");
  const std::string method = options.text("topology.gossip.method");
  if (method == "gaia") options.preset("topology.graph", "complete", "topology.gossip.method = gaia");
  // On a ring a large peer's work spreads slowly, and the mean model does not fit batch norm's statistics.
  else if (method != "codistillation")
    options.set_default("topology.graph", "exponential", "the peers' models stay close");
}

void choose_for_peers(Options& options, const Topology& topology) {
  const bool is_of_algorithm = !options.given("topology.name") &&
                               rules_of_algorithm(options).traits.needs != AlgorithmTraits::Needs::anybody;
  const std::string chosen =
      setting_with_value(options, is_of_algorithm ? "algorithm.name" : "topology.name");
  preset_whole_cohort(options, chosen);
  preset_plain_sum(options, chosen);
  if (topology.kind() != TopologyKind::gossip) return;
  if (options.text("topology.gossip.method") == "codistillation")
    options.preset("server.weighting", "uniform", "codistillation");
}

// Sends no layer as factors, since that choice, and with it who keeps the momentum, depends on the changing
// number of peers.
void choose_for_elastic_peers(Options& options, const AlgorithmTraits& algorithm) {
  if (options.integer("topology.min_peers") > 0 && algorithm.exchanges_gradients)
    options.preset("algorithm.sync_sgd.factors", "never", setting_with_value(options, "topology.min_peers"));
}

void choose_for_data_parallel(Options& options) {
  const char* const reason = "data-parallel training";
  options.set_default("algorithm.name", "sync_sgd", reason);
  options.set_default("topology.name", "ring", reason);
  options.set_default("topology.min_peers", "1", reason);
  if (options.integer("topology.min_peers") == 0)
    options.fit("topology.min_peers", options.raw("data.clients"), reason);
}

void choose_for_own_loop(Options& options, bool evaluates) {
  // An input, so that no built-in model trains from this run's config.ini.
  options.set_input("server.tensors_only", "true");
  if (!options.given("data.own")) options.fit("data.own", "true", "each loop has its own data");
  if (!options.given("server.evaluate") && !evaluates)
    options.fit("server.evaluate", "never", "the server has no function to evaluate with");
}

void choose_server_timeout(Options& options) {
  options.set_default("client.server_timeout_s", kPatientSeconds, "processes may be started minutes apart");
}

void choose_waits(Options& options, const Topology& topology, RunsIn place) {
  if (place != RunsIn::zmq || topology.kind() != TopologyKind::server || is_pipelined(options)) return;
  choose_server_timeout(options);
  if (options.given("cohort.wait_s")) return;
  options.set_default("cohort.wait_s", kPatientSeconds, "a lost site may come back");
  const bool needs_each = waits_for_lost_sites(options);
  options.set_default("cohort.wait_for", needs_each ? "each" : "lost",
                      needs_each ? "each site has data of its own" : "clients may come and go");
}

}  // namespace gossamer
