// Fits a compressor's settings to the run. The schema's defaults follow the papers.
#include <algorithm>
#include <cmath>

#include "client/trainers/rules/training_rules.h"
#include "comms/topologies/gossip.h"
#include "compression/density.h"
#include "compression/model_codec.h"
#include "compression/trial.h"
#include "core/cohort/cohort_size.h"
#include "core/settings/gradient_exchange.h"
#include "core/settings/pruning_plan.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"
#include "core/text/text.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/notices.h"
#include "pipeline/plan.h"

namespace gossamer {
namespace {

// The value counts as given, so the digest is the same when the run is resumed from its config.ini.
void set_rule_unless_given(Options& options, const char* key, const char* rule, const char* reason) {
  if (!options.given(key)) options.fit(key, rule, reason);
}

// Returns how many messages a client, or an aggregator below the root, sends over the whole run.
double messages_per_sender(const Options& options, const Topology& topology, bool is_for_models) {
  const auto rounds = static_cast<double>(rounds_of_compressor(options));
  const std::int64_t clients = options.integer("data.clients");
  if (topology.kind() == TopologyKind::gossip && !in_lockstep(options)) {
    // Count the messages per edge of the graph, since each edge has its own reference model. Either end may
    // start an exchange, hence the 2.
    const std::size_t degree = topology.gossip_plan(static_cast<int>(clients))->graph().largest_degree();
    return 2 * rounds * options.real("topology.gossip.probability") /
           std::max(1.0, static_cast<double>(degree));
  }
  if (topology.kind() != TopologyKind::server || is_for_models) return rounds;
  const auto tree = topology.tree_plan(clients);
  const auto senders = static_cast<double>(tree ? tree->root().children : clients);
  if (!has_unbounded_staleness(options))
    return rounds * static_cast<double>(cohort_size(options)) / static_cast<double>(clients);
  return rounds / senders *
         (options.text("sync.mode") == "buffered" ? static_cast<double>(options.integer("sync.buffer")) : 1);
}

double steps_of_run(const Options& options, double examples_a_client) {
  constexpr double kStepsOfUnknownEpoch = 100;
  const auto number = [&](const char* key) { return static_cast<double>(options.integer(key)); };
  const auto rounds = static_cast<double>(rounds_of_compressor(options));
  if (number("client.local_steps") > 0) return rounds * number("client.local_steps");
  const double batch = number("client.batch_size");
  const double epoch = batch == 0               ? 1
                       : examples_a_client == 0 ? kStepsOfUnknownEpoch
                                                : std::ceil(examples_a_client / batch);
  return rounds * number("client.local_epochs") * epoch;
}

// If both directions have one method, the clients' fewer messages decide.
void fit_densities(Options& options, const Topology& topology, double examples_a_client) {
  const std::string up = options.text("compression.up"), down = options.text("compression.down");
  if (open_density(options, up))
    fit_density(options, up,
                compresses_gradients(options) ? steps_of_run(options, examples_a_client)
                                              : messages_per_sender(options, topology, false));
  if (open_density(options, down)) fit_density(options, down, messages_per_sender(options, topology, true));
}

void choose_error_feedback(Options& options) {
  const char* const key = "compression.error_feedback";
  if (compresses_gradients(options) && compresses_with(options, UpdateMethod::int8))
    options.set_default(key, "on", "small gradients would be rounded away");
  const bool allows_residual = !is_private_run(options) && !has_secure_aggregation(options) &&
                               options.text("sync.late") != "finish" &&
                               pruning_plan(options).method != PruningMethod::structured_updates;
  if (compresses_with(options, UpdateMethod::random_mask) && allows_residual)
    options.set_default(key, "on", "most of each update would be lost");
}

void set_one_bit_defaults(Options& options) {
  const char *const block = "compression.one_bit.block", *const scales = "compression.one_bit.scales";
  if (!compresses_with(options, UpdateMethod::one_bit)) return;
  const bool has_gradients = compresses_gradients(options) || is_update_one_step(options);
  if (has_gradients && !options.given(block))
    set_rule_unless_given(options, scales, "matrix", "for the gradients of single steps");
  if (options.text(scales) == "matrix")
    options.set_default(block, "256", "for compression.one_bit.scales = matrix");
}

void set_default_min_size(Options& options) {
  const char* const key = "compression.min_size";
  if (compresses_gradients(options) && !is_pipelined(options) && !options.given(key))
    options.set_default(key, "1024", "small layers are cheap, and suffer most from delay");
}

void set_default_all_reduce(Options& options) {
  const char* const key = "compression.all_reduce";
  if (has_update_compressor(options) && !is_pipelined(options) && !options.given(key))
    options.set_default(key, "fitted", "the exchange follows the method and the number of peers");
}

// Chooses CHOCO-SGD's consensus step. Training diverges if the step is well above the share of a delta that a
// message carries, and models drift apart if it is far below. The step takes one of a few values, so that
// rounding errors do not change it.
void set_consensus_step(Options& options, const Topology& topology) {
  const char* const key = "topology.gossip.consensus_step";
  if (!sends_differences(options)) return;
  if (!options.given(key))
    set_rule_unless_given(options, "topology.gossip.trains_from", "shared", "for the fitted consensus step");
  // Keep the default step for threshold and bounded_error, whose share depends on the size of the model's
  // values.
  const std::string& method = options.text("compression.down");
  if (!has_consensus_step(options) || method == "threshold" || method == "bounded_error") return;
  // Sparsifiers get a smaller step: most of their values wait for many rounds, in which the steps add up.
  // They add up faster the more neighbours a peer has.
  const auto plan = topology.gossip_plan(static_cast<int>(options.integer("data.clients")));
  const double sparse_margin = plan->graph().largest_degree() > 2 ? 0.5 : 0.85;
  const double margin = method == "dgc" || method == "top_k" ? sparse_margin : 1.12;
  const double share = try_compressor(options, down_compressors(), kAfterWarmUp).energy;
  // eden's error is noise, which returns in the next difference times about 1 + step, and must shrink.
  const double most = method == "eden" ? 0.95 / std::sqrt(1 - share) - 1 : margin * share;
  double chosen = 0.02;
  for (const double step : {0.05, 0.1, 0.2, 0.3, 0.5, 0.7, 1.0}) chosen = step <= most ? step : chosen;
  options.set_default(key, shortest(chosen), "the share of a difference that a message carries");
}

}  // namespace

void choose_momentum_correction(Options& options) {
  if (compresses_with(options, UpdateMethod::dgc) && !corrects_client_momentum(options) &&
      !asks_for_momentum_correction(options))
    options.set_default("compression.momentum_correction", "off", "nobody asked for momentum");
}

void fit_compression(Options& options, const Topology& topology, bool has_known_length,
                     double examples_a_client) {
  if (has_known_length) {
    fit_densities(options, topology, examples_a_client);
  } else if (compresses_with(options, UpdateMethod::dgc) && open_density(options, "dgc")) {
    options.set_default("compression.dgc.warmup_rounds", "0", "the density falls with the steps");
  }
  choose_momentum_correction(options);
  choose_error_feedback(options);
  if (compresses_with(options, UpdateMethod::automatic))
    set_rule_unless_given(options, "compression.auto.eden", "true", "a new run tries all methods");
  set_one_bit_defaults(options);
  if (has_known_length) set_default_min_size(options);
  if (topology.kind() == TopologyKind::all_reduce) set_default_all_reduce(options);
  if (topology.kind() == TopologyKind::gossip) set_consensus_step(options, topology);
}

}  // namespace gossamer
