#pragma once

#include <string>
#include <vector>

#include "client/descriptions.h"
#include "comms/topologies/topology.h"
#include "core/error.h"
#include "core/options.h"
#include "engine/rules/combinations.h"
#include "server/aggregators/aggregator.h"

namespace gossamer {

// The rules that are not in the table (features.h), since they need arithmetic or the methods' objects.
// resolve() calls them after the table. Each refuses with one line, as a ConfigError, and some set keys that
// follow from others.

[[noreturn]] inline void refuse(const std::string& what) { throw ConfigError(what); }
// "key = value".
inline std::string with_value(const Options& options, const std::string& key) {
  return key + " = " + options.raw(key);
}
inline void refuse_if(bool unfit, const Options& options, const std::string& key, const std::string& why) {
  if (unfit) throw Coded(ConfigError(with_value(options, key) + ": " + why), {FailureCode::setting, key});
}

// The aggregators that state this of themselves.
std::vector<std::string> aggregators_with(bool AggregatorTraits::*trait);
// The sync modes in which updates do not change the model singly.
std::vector<std::string> modes_for_whole_rounds();
// These built-in sync modes, and the added ones that have the traits of one of them.
std::vector<std::string> with_modes_of_their_kinds(std::vector<std::string> modes);

// The key that makes clients keep a state from round to round, with its value.
std::string key_of_client_state(const Options& options);
// Whether that state is only right if each update counts, and in its round. Momentum needs neither.
bool needs_every_update(const Options& options);

// The settings of data-parallel peers but their addresses, in place of resolve().
void settle_data_parallel(Options& options);

// Sets the keys that split learning implies, before any preset.
void settle_split_learning(Options& options);
// Sets pipeline.stages by pipeline.cuts.
void settle_stages(Options& options);
void check_pipeline(const Options& options);

void check_tree(const Options& options, const TreePlan& plan);
void check_peers(Options& options, const Topology& topology);
// topology.min_peers.
void check_min_peers(Options& options, const AlgorithmTraits& algorithm, RunsIn place);
// server.shards and server.id.
void check_shards(const Options& options);

// `tree`: null where there is none.
void check_sync(Options& options, const AlgorithmTraits& algorithm, const TreePlan* tree);
// Steps of adam, yogi and adagrad are as long as their rate says, however short the updates are. A rate as
// large as 1 ruins a model in its first rounds. False for any other optimizer.
bool set_adaptive_rate(Options& options, std::int64_t steps_a_round);

// What an aggregator of whole rounds asks of a server, or of a tree.
void check_aggregator(Options& options, const TreePlan* tree);

// Gossip sends models, so its compression.up becomes compression.down.
void compress_models_for_updates(Options& options);
// `has_known_length`: false if a loop ends the run, and not run.rounds. `examples_a_client` is resolve()'s.
void check_compression(Options& options, const Topology& topology, bool has_known_length,
                       double examples_a_client);
// Its defaults, which depend on the run's length, its optimizers and its number of peers.
void fit_compression(Options& options, const Topology& topology, bool has_known_length,
                     double examples_a_client);
// Settles the schedule of pruning.method. To be called after check_sync() and check_compression().
void check_pruning(Options& options);
// May set quantization.warmup_rounds.
void check_quantization(Options& options);

void check_privacy(Options& options, const TreePlan* tree, double examples_a_client);

// Clients' states without noise in the checkpoints of a private run: listed in privacy.not_covered, or
// refused if the folder belongs to a coordinator that is not trusted. To be called after check_privacy().
void check_private_states(Options& options, RunsIn place);

// privacy.secure_aggregation and its keys. May set cohort.fraction and cohort.min_size, so it comes before
// the checks that read them.
void check_secure_sum(Options& options, const AlgorithmTraits& algorithm, const TreePlan* tree, RunsIn place);

// The settings site.* and WebSocket's addresses, and how long a run over ZeroMQ waits by default.
void check_links(Options& options, const Topology& topology, RunsIn place);
// Whether a run over ZeroMQ waits for each lost site by default.
bool needs_each_site(const Options& options);

void check_energy(const Options& options, RunsIn place);

void check_attack(const Options& options, const AlgorithmTraits& algorithm, RunsIn place);

// With data.own, if rounds cannot ask the clients. Returns whether this process has all their data, or their
// scale. It then sees to data.standardize = shared, and server.evaluate = clients becomes server.
bool stand_in_for_sites(Options& options, RunsIn place);

}  // namespace gossamer
