#include "engine/settings/configuration.h"

#include <algorithm>

#include "client/descriptions.h"
#include "client/optimizers/client_optimizer.h"
#include "client/trainers/rules/learning_rate.h"
#include "client/trainers/rules/training_rules.h"
#include "core/metrics/followed_metric.h"
#include "core/resumed_folder.h"
#include "core/settings/added_methods.h"
#include "core/settings/kept_momentum.h"
#include "core/settings/pooled_data.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/features.h"
#include "engine/rules/guesses.h"
#include "engine/rules/notices.h"
#include "engine/settings/changed_sites.h"
#include "pipeline/plan.h"
#include "server/cohort/cohort_sampler.h"
#include "server/phases/evaluation.h"
#include "server/phases/scaling.h"

namespace gossamer {
namespace {

// Refuses to standardize or fill by noiseless statistics of examples that are protected from one another.
void check_noiseless_statistics(const Options& options, RunsIn place) {
  if (!is_private_run(options)) return;
  const bool one_site = options.flag("data.own") && place != RunsIn::simulation && place != RunsIn::mpi &&
                        !has_pooled_data(options);
  if (one_site && !has_example_noise(options)) return;
  const std::string why =
      "without noise, of examples that privacy.placement = " + options.text("privacy.placement") +
      " protects from one another; ";
  if (options.flag("data.standardize"))
    refuse("data.standardize = true: uses means and deviations " + why + "scale the features before the run");
  if (options.schema().find("data.standardize_target") != nullptr && options.flag("data.standardize_target"))
    refuse("data.standardize_target = true: uses the mean and deviation " + why +
           "scale the numbers before the run");
  if (options.text("data.missing") == "mean" && options.text("data.fill").empty())
    refuse("data.missing = mean: uses means " + why + "give other values in data.fill");
}

// Checks the settings that data.clients bounds. `tree` is null without a tree.
void check_numbers_of_clients(const Options& options, const TreePlan* tree) {
  const std::int64_t clients = options.integer("data.clients");
  const std::string all = setting_with_value(options, "data.clients");
  refuse_if(options.integer("cohort.size") > clients, options, "cohort.size", "expected at most " + all);
  refuse_if(!is_pipelined(options) && options.integer("client.id") >= clients, options, "client.id",
            "expected less than " + all);
  std::int64_t most = tree == nullptr ? clients : 0;
  for (std::int64_t j = 0; tree != nullptr && j < tree->aggregators(); ++j) {
    if (tree->aggregator(j).over_clients) most = std::max<std::int64_t>(most, tree->aggregator(j).children);
  }
  // With a larger cohort.min_size the run would end before its first round.
  refuse_if(options.integer("cohort.min_size") > most, options, "cohort.min_size",
            "expected at most " + std::to_string(most) +
                (tree == nullptr ? " (data.clients)" : ", the clients of one aggregator"));
}

void check_optimizers(const Options& options) {
  // Make the optimizer only to validate its settings. A server does so too, or it would wait for clients that
  // have failed on them.
  static_cast<void>(client_optimizers().make(options, 1));
  const std::string prefix = "server." + options.text("server.optimizer");
  const std::string beta1 = prefix + ".beta1", correction = prefix + ".bias_correction";
  if (options.schema().find(beta1) == nullptr) return;
  if (options.schema().find(correction) != nullptr && options.flag(correction)) {
    const std::string beta = options.real(beta1) == 1 ? beta1 : prefix + ".beta2";
    if (options.real(beta) == 1)
      refuse(beta + " = 1: " + correction + " = true divides by 1 - beta^round; expected less than 1");
  }
  refuse_if(static_cast<float>(options.real(beta1)) == 1, options, beta1,
            "no update would move the model; expected less than 1");
}

// Sets the default client.lr of adaptive optimizers. Their steps have the length of that rate however small
// the gradients are, so SGD's rate would ruin a model.
void set_adaptive_client_lr(Options& options) {
  const std::string& optimizer = options.text("client.optimizer");
  if (optimizer == "adagrad") options.set_default("client.lr", "0.01");
  if (optimizer == "adadelta") options.set_default("client.lr", "1");
  if (optimizer == "adamax" || optimizer == "nadam") options.set_default("client.lr", "0.002");
  if (optimizer == "adam" || optimizer == "adamw" || optimizer == "amsgrad" || optimizer == "rmsprop")
    options.set_default("client.lr", "0.001");
}

// Keeps a peer's optimizer state if a round is one step, which would otherwise have no momentum. A server's
// clients are exempt, since they may take part too rarely.
void keep_peer_optimizer_state(Options& options) {
  const char* const key = "client.optimizer_state";
  if (!is_update_one_step(options) || !has_momentum(options) || keeps_momentum(options)) return;
  keep_stored_value(options, key);
  // Keep no state beside momentum correction, since two momenta on top of each other diverge.
  if (options.text("client.optimizer") == "sgd" && asks_for_momentum_correction(options)) return;
  const bool may_keep = kind_of_topology(options.text("topology.name")) != TopologyKind::server &&
                        !is_momentum_secret(options) && !options.flag("server.tensors_only") &&
                        !is_added(options, "algorithm.name") && !is_pipelined(options) &&
                        options.text("sync.late") != "finish";
  // Use set(), since set_default() would change the digest of stored runs that give this setting.
  if (may_keep && !options.given(key)) options.set(key, "keep");
}

// If all clients train, shrinks the cohort so that the backup workers are among them.
void shrink_cohort_for_backups(Options& options) {
  const std::int64_t backups = options.integer("sync.backup_workers"),
                     clients = options.integer("data.clients");
  if (backups > 0 && backups < clients && options.changed("cohort.fraction") &&
      options.real("cohort.fraction") == 1 && options.integer("cohort.size") == 0 &&
      has_parameter_server(options) && !is_pipelined(options) && !states_need_every_update(options))
    options.set("cohort.size", std::to_string(clients - backups));
}

// Checks the user's own settings. Call it before presets, which count as given.
void check_given_settings(const Options& options, RunsIn place) {
  // Accept both cohort.size and cohort.fraction if both mean all clients, as a stored config.ini may have
  // them.
  const std::int64_t others = options.integer("data.clients") - options.integer("cohort.size");
  const bool both_are_all = options.real("cohort.fraction") == 1 &&
                            (others == 0 || others == options.integer("sync.backup_workers"));
  refuse_if(options.changed("cohort.size") && options.changed("cohort.fraction") && !both_are_all, options,
            "cohort.size", "cohort.fraction is given too; give one of them");
  refuse_if(options.integer("run.seeds") > 1 && (place == RunsIn::mpi || place == RunsIn::zmq), options,
            "run.seeds", "only gossamer simulate repeats a run; leave it out, and give run.seed each time");
  refuse_if(options.flag("energy.modelled") && (place == RunsIn::mpi || place == RunsIn::zmq), options,
            "energy.modelled",
            "joules are modelled on the virtual clock; use gossamer simulate, or leave [energy] out");
  const bool simulates_loop = place == RunsIn::simulation && options.flag("server.tensors_only");
  refuse_if(options.changed("cohort.max_failures") && !simulates_loop, options, "cohort.max_failures",
            "only used by simulate() with your own loop; leave it out");
  refuse_if(options.flag("run.resume") && options.flag("run.overwrite"), options, "run.resume",
            "run.overwrite is given too; a run is either resumed or replaced");
}

// Applies the presets, and returns the algorithm's traits, including any state that clients keep.
AlgorithmTraits apply_presets(Options& options) {
  apply_split_defaults(options);
  set_pipeline_defaults(options);
  derive_stage_count(options);
  const AlgorithmRules& algorithm = rules_of_algorithm(options);
  set_adaptive_client_lr(options);
  algorithm.preset(options);
  keep_peer_optimizer_state(options);
  shrink_cohort_for_backups(options);
  AlgorithmTraits traits = algorithm.traits;
  traits.client_state = trainer_keeps_state(options);
  options.preset("devices.partial_work", traits.keeps_partial_work ? "keep" : "drop",
                 setting_with_value(options, "algorithm.name"));
  set_adaptive_server_lr(options, 1);
  if (is_gossip_run(options) && !in_lockstep(options))
    options.set_default("topology.gossip.method", "pairwise");
  return traits;
}

// Checks a training loop added in C++. Unlike one in Python or C, it has the CLI's data and transports.
void check_added_loop(const Options& options) {
  if (!is_added(options, "algorithm.name")) return;
  check_feature(options, "added_loop");
  check_feature(options, "foreign_loop");
  if (kind_of_topology(options.text("topology.name")) != TopologyKind::server)
    check_feature(options, "foreign_loop_among_peers");
}

void check_all_settings(Options& options, const AlgorithmTraits& traits, RunsIn place,
                        double examples_a_client) {
  options.check_methods();
  check_added_loop(options);
  if (is_pipelined(options))
    check_feature(options, "pipeline");  // first, since later advice may not fit pipelines
  check_training(options, rules_of_algorithm(options).traits);
  check_optimizers(options);
  if (!has_parameter_server(options) && !in_lockstep(options)) {
    // Check pipelines and elastic peers first: they cannot follow the advice below to use ssp or gossip.
    if (is_pipelined(options)) check_feature(options, "pipeline_ring");
    if (options.integer("topology.min_peers") > 0) check_feature(options, "elastic_peers");
  }
  if (const auto reason = refusal_of_combination(options.text("topology.name"), options.text("sync.mode"),
                                                 options.text("algorithm.name"), place)) {
    refuse(*reason);
  }
  check_personal_layers(options, rules_of_algorithm(options).traits);  // may set server.evaluate
  static_cast<void>(wanted_gpu(options));                              // refuses an invalid name
  const bool has_scale = stand_in_for_sites(options, place);
  check_features(options, CheckTime::after_presets);

  check_pipeline(options);
  const auto topology = topologies().make(options);
  const auto tree = topology->tree_plan(options.integer("data.clients"));
  if (tree) check_tree(options, *tree);
  check_secure_sum(options, traits, tree.get(), place);
  if (topology->kind() == TopologyKind::server) {
    check_aggregator(options, tree.get());
    resolve_sync_mode(options, traits, tree.get());
  } else {
    check_peers(options, *topology);
  }
  check_numbers_of_clients(options, tree.get());
  settle_learning_rate(options);  // needs run.rounds, which the sync mode has settled
  check_compression(options, *topology, /*has_known_length=*/true, examples_a_client);
  check_shards(options);
  // Accept a loop's metric names over ZeroMQ, since a site does not know yet whether it has a user's loop.
  // The CLI checks again once it has the data.
  check_metric_settings(options, has_own_loop(options) || (place == RunsIn::zmq && !is_pipelined(options)));
  check_evaluation(options);
  if (!has_scale) check_scaling(options);
  check_privacy(options, tree.get(), examples_a_client);
  check_min_peers(options, traits, place);
  check_noiseless_client_states(options, place);
  static_cast<void>(cohort_samplers().make(options));  // validates its settings, and reads privacy.*
  check_noiseless_statistics(options, place);
  check_pruning(options);
  check_quantization(options);
  check_attack(options, traits, place);
  check_energy(options, place);
  resolve_site_links(options, *topology, place);
  if (place == RunsIn::simulation || place == RunsIn::mpi) allow_changed_client_count(options, place);
  refuse_if(
      states_need_every_update(options) && options.real("cohort.deadline_s") > 0, options,
      "cohort.deadline_s",
      setting_causing_client_state(options) + " needs every client in every round; leave the deadline out");
  // A client without a module keeps the checksum that it has adopted from its server.
  if (place != RunsIn::zmq || !options.text("model.file").empty()) options.set("model.file_checksum", "");
}

std::string rename_compression_down_to_up(std::string text) {
  constexpr std::string_view kDown = "compression.down";
  for (std::size_t at = text.find(kDown); at != std::string::npos; at = text.find(kDown, at + 1)) {
    if (text[at + kDown.size()] != '_') text.replace(at, kDown.size(), "compression.up");
  }
  return text;
}

void resolve_without_guesses(Options& options, RunsIn place, double examples_a_client) {
  check_given_settings(options, place);
  check_features(options, CheckTime::before_presets);
  const AlgorithmTraits traits = apply_presets(options);
  if (!is_gossip_run(options) || !has_update_compressor(options))
    return check_all_settings(options, traits, place, examples_a_client);
  check_feature(options, "gossip_with_compressed_updates");
  move_compression_up_to_down(options);
  try {
    check_all_settings(options, traits, place, examples_a_client);
  } catch (const ConfigError& error) {  // name compression.up, which the user gave
    const Failure failure = failure_of(error);
    throw Coded(ConfigError(rename_compression_down_to_up(error.what())),
                {failure.code, rename_compression_down_to_up(failure.subject)});
  }
}

}  // namespace

void resolve(Options& options, RunsIn place, double examples_a_client) {
  resolve_with_guesses(options,
                       [&](Options& plain) { resolve_without_guesses(plain, place, examples_a_client); });
}

}  // namespace gossamer
