#pragma once

#include <optional>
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
// Each refuses with one line, as a ConfigError. engine/defaults/order.cpp has their order.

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

// Checks the user's own settings. Call it before presets, which count as given.
void check_given_settings(const Options& options, RunsIn place);
// Checks a training loop added in C++. Unlike one in Python or C, it has the CLI's data and transports.
void check_added_loop(const Options& options);
void check_optimizers(const Options& options);
// Checks that the topology, sync mode and algorithm fit each other.
void check_combination(const Options& options, RunsIn place);
// Checks the settings that data.clients bounds. Here and below, `tree` is null without a tree.
void check_numbers_of_clients(const Options& options, const TreePlan* tree);

void check_pipeline(const Options& options);

void check_tree(const Options& options, const TreePlan& plan);
void check_number_of_peers(const Options& options);
void check_routes(const Options& options, const Topology& topology);
// Checks topology.min_peers.
void check_min_peers(const Options& options, RunsIn place);
// Checks server.shards, server.replicas and server.id.
void check_shards(const Options& options);
void check_data_parallel(const Options& options);
// Checks the local steps of data-parallel peers, and DiLoCo's fragments.
void check_fragments(const Options& options);

void check_sync_mode(const Options& options, const AlgorithmTraits& algorithm);
void check_deadline(const Options& options);

// Checks that the server or tree suits an aggregator that needs all updates of a round, such as the median.
void check_aggregator(const Options& options, const TreePlan* tree);
// Refuses sparse updates if the aggregator sorts each coordinate's values.
void check_updates_are_dense(const Options& options);

// Checks the method of each direction, and the settings that it needs.
void check_compression(const Options& options, const Topology& topology);
void check_pruning(const Options& options);
void check_quantization(const Options& options);

void check_private_run(const Options& options, const TreePlan* tree);
// Refuses to standardize or fill by noiseless statistics of examples that are protected from one another.
void check_noiseless_statistics(const Options& options, RunsIn place);

// Checks privacy.secure_aggregation and its settings.
void check_secure_sum(const Options& options, const AlgorithmTraits& algorithm, const TreePlan* tree,
                      RunsIn place);
// Returns why a cohort is unfit for the run's secure aggregation.
std::optional<Fault> fault_of_secure_cohorts(const Options& options, const TreePlan* tree);

// Checks site.* and WebSocket addresses.
void check_site_links(const Options& options, const Topology& topology, RunsIn place);
// Returns whether a run over ZeroMQ waits for each lost site by default.
bool waits_for_lost_sites(const Options& options);

void check_energy(const Options& options, RunsIn place);

void check_attack(const Options& options, const AlgorithmTraits& algorithm, RunsIn place);

}  // namespace gossamer
