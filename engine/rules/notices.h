#pragma once

#include <cstdint>
#include <string>

#include "core/layout.h"
#include "core/metrics/metrics.h"
#include "core/options.h"

// Warnings and notes about a resolved configuration that is valid.
namespace gossamer {

// Warns of settings that are valid but unlikely to be meant. Call it once per run, not in each process.
void announce_choices(const Options& options);

// Logs the given settings of simulated devices and links, which have no effect in a real run.
void announce_ignored_device_settings(const Options& options);

// Warns if a run has ended no better than guessing among `classes` classes, or than always predicting the
// commonest class or the mean, and names the likely settings. Also warns if a line search has not converged.
void announce_outcome(const Options& options, const RunSummary& summary, std::int64_t classes);

// Returns whether an update is one step of the client's optimizer, whatever the client's data.
bool is_update_one_step(const Options& options);
// Returns whether gossip peers mix their models with topology.gossip.consensus_step.
bool has_consensus_step(const Options& options);

// Warns if one batch covers a client's examples, so that an optimizer reset each round has no momentum.
void announce_single_batches(Options options, double examples_a_client);

// Warns if compression will not do what its name promises with the rest of a resolved configuration.
void announce_compression(const Options& options);
// Warns if compression.up compresses no tensor of this model.
void warn_if_nothing_is_compressed(const Options& options, const ParameterLayout& layout,
                                   bool has_own_loop = false);
// Warns if the pruning schedule ends after the run.
void announce_pruning(const Options& options);
// Warns if the run has ended early, before pruning.sparsity was reached.
void warn_of_unfinished_pruning(const Options& options, const RunSummary& summary);

// Returns whether the model has batch norm that is not frozen.
bool has_running_statistics(const ParameterLayout& layout);
bool is_running_mean(const TensorSpec& tensor);
// Returns why a private run cannot train the batch norm of that tensor.
std::string unfrozen_batch_norm_text(const TensorSpec& tensor);
// Returns the prefix of a message about the model: "model.name = mlp: ", or the model's file in its place.
std::string model_message_prefix(const Options& options);

// Warns of the limits of a private run, before any of its budget is spent. `most_examples` is the size of the
// largest client, and is read only with privacy.placement = example.
void announce_privacy(const Options& options, std::int64_t most_examples = 0);
// Warns if privacy.target_epsilon has ended the run before its last round.
void announce_spent_budget(const Options& options, const RunSummary& summary);
// Logs the parameters and trust assumptions of secure aggregation, and warns if many rounds will be aborted.
void announce_secure_sum(const Options& options);

// Returns the settings of the local steps that a user's loop follows only if it reads them, the optimizer
// first.
const std::vector<std::string>& settings_left_to_loop();

}  // namespace gossamer
