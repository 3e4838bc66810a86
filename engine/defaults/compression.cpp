// Fits a compressor's settings to the run. The schema's defaults follow the papers.
#include <algorithm>
#include <cmath>

#include "client/trainers/rules/training_rules.h"
#include "comms/topologies/gossip.h"
#include "compression/model_codec.h"
#include "compression/trial.h"
#include "core/cohort/cohort_size.h"
#include "core/settings/gradient_exchange.h"
#include "core/settings/kept_momentum.h"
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
double messages_per_sender(const Options& options, const Topology& topology) {
  const auto rounds = static_cast<double>(options.integer("run.rounds"));
  const std::int64_t clients = options.integer("data.clients");
  if (topology.kind() == TopologyKind::gossip && !in_lockstep(options)) {
    // Count the messages per edge of the graph, since each edge has its own reference model. Either end may
    // start an exchange, hence the 2.
    const std::size_t degree = topology.gossip_plan(static_cast<int>(clients))->graph().largest_degree();
    return 2 * rounds * options.real("topology.gossip.probability") /
           std::max(1.0, static_cast<double>(degree));
  }
  if (topology.kind() != TopologyKind::server || !compresses_with(options, UpdateMethod::dgc)) return rounds;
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
  if (number("client.local_steps") > 0) return number("run.rounds") * number("client.local_steps");
  const double batch = number("client.batch_size");
  const double epoch = batch == 0               ? 1
                       : examples_a_client == 0 ? kStepsOfUnknownEpoch
                                                : std::ceil(examples_a_client / batch);
  return number("run.rounds") * number("client.local_epochs") * epoch;
}

// Raises dgc's density if the run is too short for the paper's, and returns whether it is. A value waits 1 /
// density messages for its turn, so the paper's density needs thousands.
bool set_dgc_density(Options& options, const Topology& topology, bool has_known_length,
                     double examples_a_client) {
  constexpr double kMostDensity = 0.25, kLeastDensityOfSigns = 0.01;
  const char *const density = "compression.dgc.density", *const warmup = "compression.dgc.warmup_rounds";
  if (!compresses_with(options, UpdateMethod::dgc) && options.text("compression.down") != "dgc") return false;
  const bool has_gradients = compresses_gradients(options);
  // `turns` is how often each value should be sent during the run. Gradients tolerate less delay than
  // updates, and gossip needs its messages for mixing too.
  const double turns = has_gradients ? 30 : topology.kind() == TopologyKind::gossip ? 10 : 5;
  const double messages = std::max(
      1.0, has_gradients ? steps_of_run(options, examples_a_client) : messages_per_sender(options, topology));
  const double fitted = std::min(std::round(turns / messages * 1e4) / 1e4, kMostDensity);
  const bool is_short = !options.given(density) && has_known_length && fitted > options.real(density);
  if (!is_short) return false;
  const char* const reason = "the run is too short for dgc's paper";
  options.set_default(density, shortest(fitted), reason);
  if (!options.given(warmup)) options.set_default(warmup, "0", reason);
  if (fitted >= kLeastDensityOfSigns && !asks_for_momentum_correction(options))
    set_rule_unless_given(options, "compression.dgc.values", "signs", "signs make up for the higher density");
  return true;
}

bool server_has_momentum(const Options& options) {
  const std::string& name = options.text("server.optimizer");
  const std::string key = "server." + name + (name == "momentum" ? ".beta" : ".beta1");
  return options.schema().find(key) != nullptr && options.real(key) > 0;
}

// Chooses dgc's momentum correction, which is meant for rare messages of plain gradients. It overshoots on
// updates of many steps, on top of another momentum, and if values hardly wait.
void choose_momentum_correction(Options& options, bool is_short, bool has_own_loop) {
  const char* const key = "compression.momentum_correction";
  if (!compresses_with(options, UpdateMethod::dgc)) return;
  if (corrects_client_momentum(options)) return;
  const bool overshoots = !is_update_one_step(options) || has_momentum(options) ||
                          server_has_momentum(options) || is_short ||
                          (compresses_gradients(options) && !has_own_loop);
  if (overshoots && !asks_for_momentum_correction(options))
    options.set_default(key, "off", "it would overshoot in this run");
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
  const double most = margin * try_compressor(options, down_compressors(), kAfterWarmUp).energy;
  double chosen = 0.02;
  for (const double step : {0.05, 0.1, 0.2, 0.3, 0.5, 0.7, 1.0}) chosen = step <= most ? step : chosen;
  options.set_default(key, shortest(chosen), "the share of a difference that a message carries");
}

}  // namespace

void fit_compression(Options& options, const Topology& topology, bool has_known_length,
                     double examples_a_client) {
  const bool is_short = set_dgc_density(options, topology, has_known_length, examples_a_client);
  choose_momentum_correction(options, is_short, /*has_own_loop=*/!has_known_length);
  set_one_bit_defaults(options);
  if (has_known_length) set_default_min_size(options);
  if (topology.kind() == TopologyKind::all_reduce) set_default_all_reduce(options);
  if (topology.kind() == TopologyKind::gossip) set_consensus_step(options, topology);
}

}  // namespace gossamer
