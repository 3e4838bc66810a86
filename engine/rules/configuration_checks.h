#pragma once

#include <string>
#include <vector>

#include "client/descriptions.h"
#include "comms/topologies/topology.h"
#include "comms/topologies/tree.h"
#include "core/error.h"
#include "core/options.h"
#include "engine/rules/combinations.h"
#include "server/aggregators/aggregator.h"

namespace gossamer {

// The rules that are not in the table (features.h), since they need arithmetic or the methods' objects.
// resolve() calls them after the table. Each refuses with one line, as a ConfigError, and some also set
// settings that follow from others.

[[noreturn]] inline void refuse(const std::string& what) { throw ConfigError(what); }
// Returns "NAME = VALUE" for the setting `key`.
inline std::string setting_with_value(const Options& options, const std::string& key) {
  return key + " = " + options.raw(key);
}
inline void refuse_if(bool unfit, const Options& options, const std::string& key, const std::string& why) {
  if (unfit)
    throw Coded(ConfigError(setting_with_value(options, key) + ": " + why), {FailureCode::setting, key});
}

// Returns the names of the aggregators that have this trait.
std::vector<std::string> aggregators_with_trait(bool AggregatorTraits::*trait);
// Returns the sync modes that aggregate several updates, and do not apply each one singly.
std::vector<std::string> sync_modes_with_whole_rounds();
// Returns these built-in sync modes, plus the user-added modes that have the traits of one of them.
std::vector<std::string> with_similar_added_modes(std::vector<std::string> modes);

// Returns "NAME = VALUE" of the setting that makes clients keep a state from round to round.
std::string setting_causing_client_state(const Options& options);
// Returns whether the clients' states stay correct only if each update is aggregated in its own round. False
// for mere momentum.
bool states_need_every_update(const Options& options);

// Resolves the settings of data-parallel peers, except their addresses. Call it instead of resolve().
void resolve_data_parallel(Options& options);

// Applies the settings that split learning implies. Call it before any preset.
void apply_split_defaults(Options& options);
// Derives pipeline.stages from pipeline.cuts.
void derive_stage_count(Options& options);
void check_pipeline(const Options& options);

void check_tree(const Options& options, const TreePlan& plan);
void check_peers(Options& options, const Topology& topology);
// Checks topology.min_peers.
void check_min_peers(Options& options, const AlgorithmTraits& algorithm, RunsIn place);
// Checks server.shards, server.replicas and server.id.
void check_shards(const Options& options);

// Checks the settings against sync.mode, and sets its defaults. `tree` is null without a tree.
void resolve_sync_mode(Options& options, const AlgorithmTraits& algorithm, const TreePlan* tree);
// Sets a small default server.lr for adam, yogi and adagrad, whose steps have the length of that rate however
// short the updates are; a rate of 1 ruins a model at once. Returns false for any other optimizer.
bool set_adaptive_server_lr(Options& options, std::int64_t steps_a_round);

// Checks that the server or tree suits an aggregator that needs all updates of a round, such as the median.
void check_aggregator(Options& options, const TreePlan* tree);

// Moves compression.up to compression.down, since gossip sends models and not updates.
void move_compression_up_to_down(Options& options);
// Checks compression.*. `has_known_length` is false if a user's loop ends the run, and not run.rounds.
// `examples_a_client` is as in resolve().
void check_compression(Options& options, const Topology& topology, bool has_known_length,
                       double examples_a_client);
// Sets the defaults of compression.* that depend on the run's length, optimizers and number of peers.
void set_compression_defaults(Options& options, const Topology& topology, bool has_known_length,
                              double examples_a_client);
// Settles the schedule of pruning.method. Call it after resolve_sync_mode() and check_compression().
void check_pruning(Options& options);
// Checks quantization.method, and may set quantization.warmup_rounds.
void check_quantization(Options& options);

void check_privacy(Options& options, const TreePlan* tree, double examples_a_client);

// Handles client states that reach a private run's checkpoints without noise: lists them in
// privacy.not_covered, or refuses them if the folder's coordinator is untrusted. Call after check_privacy().
void check_noiseless_client_states(Options& options, RunsIn place);

// Checks privacy.secure_aggregation and its settings. May set cohort.fraction and cohort.min_size, so it
// comes before the checks that read them.
void check_secure_sum(Options& options, const AlgorithmTraits& algorithm, const TreePlan* tree, RunsIn place);

// Checks site.* and WebSocket addresses, and sets how long a run over ZeroMQ waits by default.
void resolve_site_links(Options& options, const Topology& topology, RunsIn place);
// Returns whether a run over ZeroMQ waits for each lost site by default.
bool waits_for_lost_sites(const Options& options);

void check_energy(const Options& options, RunsIn place);

void check_attack(const Options& options, const AlgorithmTraits& algorithm, RunsIn place);

// Handles data.own if rounds cannot poll the clients. Returns whether this process has all their data or
// their feature scale. If so, it computes data.standardize = shared itself, and evaluates in their place.
bool stand_in_for_sites(Options& options, RunsIn place);

}  // namespace gossamer
