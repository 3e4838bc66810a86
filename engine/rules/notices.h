#pragma once

#include <cstdint>
#include <string>

#include "core/layout.h"
#include "core/metrics.h"
#include "core/options.h"

// What a run says about a resolved configuration that is valid.
namespace gossamer {

// Warns of settings that are valid but unlikely to be meant. Once per run, and not in each of its processes.
void announce_choices(const Options& options);

// For a run that is no simulation: names the given settings of devices and links that have no effect.
void announce_real_devices(const Options& options);

// Warns if a run has ended no better than guessing among so many classes, or than always predicting the
// commonest class or the mean, and names the likely keys. Also warns if a line search has not converged.
void announce_outcome(const Options& options, const RunSummary& summary, std::int64_t classes);

// Whether an update is one step of the client's optimizer, whatever the client's data.
bool is_one_step(const Options& options);
// Whether the user's settings ask the compressor of updates for momentum.
bool asks_for_momentum_correction(const Options& options);
// Whether peers move by topology.gossip.consensus_step.
bool has_consensus_step(const Options& options);

// Warns if one batch covers so many examples, and a new optimizer in each round thus has no momentum.
void announce_single_batches(Options options, double examples_a_client);

// Warns if compression will not do what its name promises with the rest of a resolved configuration.
void announce_compression(const Options& options);
// Warns if compression.up compresses no tensor of this model.
void announce_uncompressed(const Options& options, const ParameterLayout& layout, bool has_own_loop = false);
// Warns if the schedule ends after the run.
void announce_pruning(const Options& options);
// Warns if the run has ended early, before pruning.sparsity was reached.
void announce_unpruned(const Options& options, const RunSummary& summary);

// Whether the model has batch norm that is not frozen.
bool has_running_statistics(const ParameterLayout& layout);
// The beginning of a line about the model: "model.name = mlp: ", or the file in its place.
std::string chosen_model_of(const Options& options);

// Warns of the limits of a private run, before any of its budget is spent. `most_examples`: of one client,
// and read only with privacy.placement = example.
void announce_privacy(const Options& options, const ParameterLayout& layout, std::int64_t most_examples = 0);
// Warns if privacy.target_epsilon has ended the run before its last round.
void announce_spent_budget(const Options& options, const RunSummary& summary);
// Logs the terms of a run's secure sums and whom they trust, and warns if many rounds will be given up.
void announce_secure_sum(const Options& options);

}  // namespace gossamer
