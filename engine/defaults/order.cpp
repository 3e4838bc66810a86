// The order in which values are chosen. The checks between the rules change nothing, and refuse what later
// rules could not work with.
#include "client/trainers/rules/training_rules.h"
#include "compression/model_codec.h"
#include "compression/qsgd_schedule.h"
#include "core/metrics/followed_metric.h"
#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"
#include "core/settings/stored_values.h"
#include "engine/defaults/defaults.h"
#include "engine/defaults/guesses.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/features.h"
#include "engine/rules/notices.h"
#include "engine/settings/configuration.h"
#include "gpu/choice.h"
#include "pipeline/plan.h"
#include "privacy/privacy_plan.h"
#include "server/cohort/cohort_sampler.h"
#include "server/phases/evaluation.h"
#include "server/phases/scaling.h"

namespace gossamer {
namespace {

// Applies the presets, and returns the algorithm's traits, including any state that clients keep.
AlgorithmTraits apply_presets(Options& options) {
  choose_for_split_learning(options);
  choose_shape(options);
  derive_stage_count(options);
  fit_client_lr(options);
  preset_algorithm(options);
  lower_rate_of_trained_student(options);
  keep_optimizer_state(options);
  choose_cohort(options);
  choose_equal_steps(options);
  AlgorithmTraits traits = rules_of_algorithm(options).traits;
  traits.client_state = trainer_keeps_state(options);
  options.preset("devices.partial_work", traits.keeps_partial_work ? "keep" : "drop",
                 setting_with_value(options, "algorithm.name"));
  fit_adaptive_server_lr(options);
  choose_for_gossip(options);
  return traits;
}

void resolve_rounds(Options& options, const AlgorithmTraits& traits, const Topology& topology,
                    const TreePlan* tree, RunsIn place) {
  if (tree != nullptr) check_tree(options, *tree);
  choose_signatures(options);
  fit_cohort_to_secure_sums(options, tree);
  check_secure_sum(options, traits, tree, place);
  if (topology.kind() == TopologyKind::server) {
    fit_rounds_to_aggregator(options, tree);
    check_aggregator(options, tree);
    check_sync_mode(options, traits);
    choose_for_sync_mode(options, traits, tree);
  } else {
    check_number_of_peers(options);
    choose_for_peers(options, topology);
    check_routes(options, topology);
  }
  check_numbers_of_clients(options, tree);
}

void resolve_compression(Options& options, const Topology& topology, bool has_known_length,
                         double examples_a_client) {
  static_cast<void>(fewest_qsgd_bits(options));  // refuses an invalid schedule
  check_down_form(options);
  fit_compression(options, topology, has_known_length, examples_a_client);
  check_compression(options, topology);
}

void resolve_privacy(Options& options, const TreePlan* tree, double examples_a_client) {
  list_uncovered_leaks(options);
  check_private_run(options, tree);
  choose_for_privacy(options, examples_a_client);
  check_privacy_keys(options);
  fit_noise(options);
  check_noise_settings(options);
}

void resolve_after_presets(Options& options, const AlgorithmTraits& traits, RunsIn place,
                           double examples_a_client) {
  options.check_methods();
  fit_diloco_round(options, examples_a_client);
  check_added_loop(options);
  if (is_pipelined(options))
    check_feature(options, "pipeline");  // first, since later advice may not fit pipelines
  check_training(options, rules_of_algorithm(options).traits);
  check_optimizers(options);
  check_combination(options, place);
  choose_evaluation_of_personal_layers(options);
  check_personal_layers(options, rules_of_algorithm(options).traits);
  static_cast<void>(wanted_gpu(options));  // refuses an invalid name
  const bool has_scale = stand_in_for_sites(options, place);
  check_features(options, CheckTime::after_presets);

  check_pipeline(options);
  const auto topology = topologies().make(options);
  const auto tree = topology->tree_plan(options.integer("data.clients"));
  count_rounds_in_examples(options, examples_a_client * static_cast<double>(options.integer("data.clients")));
  resolve_rounds(options, traits, *topology, tree.get(), place);
  fit_cosine(options, place);  // needs run.rounds, which the sync mode has settled
  resolve_compression(options, *topology, /*has_known_length=*/true, examples_a_client);
  note_replaced_compressor(options, place);
  check_updates_are_dense(options);
  check_shards(options);
  // Accept a loop's metric names over ZeroMQ, since a site does not know yet whether it has a user's loop.
  // The CLI checks again once it has the data.
  check_metric_settings(options, has_own_loop(options) || (place == RunsIn::zmq && !is_pipelined(options)));
  check_evaluation(options);
  if (!has_scale) check_scaling(options);
  resolve_privacy(options, tree.get(), examples_a_client);
  check_min_peers(options, place);
  choose_for_elastic_peers(options, traits);
  list_noiseless_client_states(options, place);
  static_cast<void>(cohort_samplers().make(options));  // validates its settings, and reads privacy.*
  check_noiseless_statistics(options, place);
  check_pruning(options);
  fit_pruning_rounds(options);
  check_quantization(options);
  fit_quantization_warmup(options);
  check_attack(options, traits, place);
  check_energy(options, place);
  check_site_links(options, *topology, place);
  choose_waits(options, *topology, place);
  if (place == RunsIn::simulation || place == RunsIn::mpi) allow_changed_client_count(options, place);
  check_deadline(options);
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
  keep_stored_values(options, StoredPart::rest);
  check_given_settings(options, place);
  check_features(options, CheckTime::before_presets);
  const AlgorithmTraits traits = apply_presets(options);
  if (!is_gossip_run(options) || !has_update_compressor(options))
    return resolve_after_presets(options, traits, place, examples_a_client);
  check_feature(options, "gossip_with_compressed_updates");
  move_compression_up_to_down(options);
  try {
    resolve_after_presets(options, traits, place, examples_a_client);
  } catch (const ConfigError& error) {  // name compression.up, which the user gave
    const Failure failure = failure_of(error);
    throw Coded(ConfigError(rename_compression_down_to_up(error.what())),
                {failure.code, rename_compression_down_to_up(failure.subject)});
  }
}

}  // namespace

void resolve(Options& options, RunsIn place, double examples_a_client) {
  resolve_with_guesses(options, place,
                       [&](Options& plain) { resolve_without_guesses(plain, place, examples_a_client); });
}

void resolve_data_parallel(Options& options) {
  choose_for_data_parallel(options);
  check_data_parallel(options);
  if (options.text("algorithm.name") == "sync_sgd") {
    options.set("client.local_steps", "1");
  } else {
    options.preset("server.weighting", "uniform", "data-parallel training");
    preset_algorithm(options);
    check_fragments(options);
  }
  options.check_methods();
  resolve_compression(options, *topologies().make(options), /*has_known_length=*/false, 0);
}

}  // namespace gossamer
