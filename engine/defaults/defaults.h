#pragma once

#include <cstdint>
#include <string>

#include "client/descriptions.h"
#include "comms/topologies/topology.h"
#include "comms/topologies/tree.h"
#include "core/options.h"
#include "engine/rules/combinations.h"

// The rules that choose the values which the user leaves open. order.cpp calls them, and data.h has those
// that need the data. Each names its reason. One that requires a value throws ConfigError if the user has
// given another.
namespace gossamer {

// Gives `key` the value that this start implies, such as the number of a loop's clients. Returns false if the
// user, or the run that is resumed, has another.
bool adopt_fact(Options& options, const std::string& key, const std::string& value, std::string reason);

// Gives an open setting a value that turns on a feature of the table, unless the other settings rule that
// out.
void fit_if_accepted(Options& options, const char* key, const std::string& value, const char* feature,
                     Source source);

// The shape of the run: shape.cpp
// Chooses the algorithm and topology that other settings need, and the defaults of pipelines. Call it before
// reading the data, since they include data.clients.
void choose_shape(Options& options);
// Lets what gossamer init guessed for sites or classes yield. Call it before reading the data too.
void withdraw_guesses_of_data(Options& options, RunsIn place);
// Each rank of an all-reduce is a peer. `has_sites`: the data names its owners, each of which must stay a
// client.
void fit_peers_to_ranks(Options& options, int ranks, bool has_sites);
void choose_for_split_learning(Options& options);
void derive_stage_count(Options& options);
// Moves compression.up to compression.down, since gossip sends models and not updates.
void move_compression_up_to_down(Options& options);
void choose_for_gossip(Options& options);
void choose_for_peers(Options& options, const Topology& topology);
void choose_for_elastic_peers(Options& options, const AlgorithmTraits& algorithm);
void choose_for_data_parallel(Options& options);
void choose_for_own_loop(Options& options, bool evaluates);
// How long a run over ZeroMQ waits.
void choose_waits(Options& options, const Topology& topology, RunsIn place);
void choose_server_timeout(Options& options);

// What an algorithm implies: algorithms.cpp
void preset_algorithm(Options& options);
// Makes every client take part in every round. Throws ConfigError, naming `method`, if the user asked for
// only some.
void preset_whole_cohort(Options& options, const std::string& method);
// Makes the server apply updates unchanged: SGD with server.lr = 1.
void preset_plain_sum(Options& options, const std::string& method);

// Local training: training.cpp
void fit_client_lr(Options& options);
// Returns whether clients can keep their optimizer's state from round to round.
bool may_keep_momentum(const Options& options);
void keep_optimizer_state(Options& options);
// `examples_a_client` is as in resolve().
void fit_diloco_round(Options& options, double examples_a_client);
// Call it after the algorithm has chosen its rate.
void lower_rate_of_trained_student(Options& options);
// Each fixes a schedule that ends with the run, since run.rounds may differ between processes and between the
// parts of a resumed run.
void fit_cosine(Options& options, RunsIn place);
void fit_pruning_rounds(Options& options);
void fit_quantization_warmup(Options& options);

// The server's rounds: rounds.cpp. `tree` is null without a tree.
void choose_cohort(Options& options);
// Gives rounds that may end early equal steps, so that the largest client is not always the last.
void choose_equal_steps(Options& options);
// Multiplies the defaults and guesses of the settings that count rounds.
void stretch_rounds(Options& options, double factor, const Source& source);
// Lets small clients' updates count in part, unless the user has given run.rounds.
// `examples` are those of all clients; 0: not known.
void count_rounds_in_examples(Options& options, double examples);
// Sets a small default server.lr for adam, yogi and adagrad, whose steps have the length of that rate however
// short the updates are; a rate of 1 ruins a model at once.
void fit_adaptive_server_lr(Options& options);
void fit_cohort_to_secure_sums(Options& options, const TreePlan* tree);
// Also fits sync.buffer to the cohort.
void fit_rounds_to_aggregator(Options& options, const TreePlan* tree);
void choose_for_sync_mode(Options& options, const AlgorithmTraits& algorithm, const TreePlan* tree);
// What an inner node of a tree is configured by: the root by sync.mode and all of [server], an aggregator by
// its level's sync mode and server.aggregator. `cohort.fraction` and `cohort.min_size` hold for clients; all
// aggregators take part. Throws ConfigError on a bad topology.tree.sync.
Options options_of_node(const Options& options, const TreePlan& plan, const TreeNode& node);

// Who evaluates: evaluation.cpp
void choose_evaluation_of_personal_layers(Options& options);
// Handles data.own if rounds cannot poll the clients. Returns whether this process has all their data or
// their feature scale. If so, it computes data.standardize = shared itself, and evaluates in their place.
bool stand_in_for_sites(Options& options, RunsIn place);
// Returns server.evaluate for a run whose clients cannot evaluate.
const char* evaluation_without_clients(const Options& options, RunsIn place);

// compression.cpp. `has_known_length` is false if a user's loop ends the run, and not run.rounds.
void fit_compression(Options& options, const Topology& topology, bool has_known_length,
                     double examples_a_client);
// Turns dgc's own momentum off unless the user asks for it.
void choose_momentum_correction(Options& options);

// privacy.cpp. `examples_a_client` is as in resolve().
void choose_signatures(Options& options);
void choose_for_privacy(Options& options, double examples_a_client);
void fit_noise(Options& options);
// Each lists in privacy.not_covered what these settings release without noise.
void list_uncovered_leaks(Options& options);
void list_noiseless_client_states(Options& options, RunsIn place);

// A resumed run with other settings: changed_course.cpp
// Returns null if the run may change its course.
const char* why_course_is_fixed(const Options& options, RunsIn place);
// Returns run.rounds, less those that an earlier compressor has served.
std::int64_t rounds_of_compressor(const Options& options);
// Sets run.replaced_compressor.
void note_replaced_compressor(Options& options, RunsIn place);

// Lets a run resume with another data.clients, by setting data.first_clients. Applies to a server whose sites
// have their own data, and to an all-reduce that divides one data set. Throws ConfigError if a server's
// settings depend on the number of clients.
void allow_changed_client_count(Options& options, RunsIn place);

}  // namespace gossamer
