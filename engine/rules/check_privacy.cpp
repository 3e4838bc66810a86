#include <algorithm>

#include "client/client_states.h"
#include "client/datasets/splits/content_split.h"
#include "client/trainers/training_rules.h"
#include "compression/compressor.h"
#include "core/checkpoint.h"
#include "core/files.h"
#include "core/ini.h"
#include "core/not_covered.h"
#include "core/resumed_folder.h"
#include "engine/rules/configuration_checks.h"
#include "server/cohort/cohort_sampler.h"
#include "server/edge_aggregator.h"
#include "server/run_privacy.h"

namespace gossamer {
namespace {

// What privacy.placement = central asks of the rest: one server that sees every update, in rounds.
void check_central(Options& options, const Topology& topology) {
  const std::string chosen = "privacy.placement = central";
  if (topology.kind() != TopologyKind::server || options.text("topology.name") == "tree")
    refuse("topology.name = " + options.text("topology.name") + ": with " + chosen +
           " one server bounds every update and adds the noise; use topology.name = parameter_server, or "
           "privacy.placement = client");
  if (options.text("sync.mode") != "bsp")
    refuse("sync.mode = " + options.text("sync.mode") + ": with " + chosen +
           " a client counts once in each noisy sum, which only synchronous rounds ensure; use sync.mode = "
           "bsp, or privacy.placement = client");
  if (options.integer("server.shards") > 1)
    refuse("server.shards = " + options.raw("server.shards") + ": with " + chosen +
           " the server needs an update's whole norm; use server.shards = 1");
  if (!aggregators().make(options)->traits().linear)
    refuse("server.aggregator = " + options.text("server.aggregator") + ": with " + chosen +
           " the noise is for a sum; use server.aggregator = " + aggregators_with(&AggregatorTraits::linear));
  if (options.integer("cohort.min_size") > 1)
    refuse("cohort.min_size = " + options.raw("cohort.min_size") + ": with " + chosen +
           " whether a round had so many would be released without noise; leave it out");
  if (options.text("compression.up") == "auto")
    refuse("compression.up = auto: with " + chosen +
           " what it measures on updates would be released without noise; choose a method");
  options.preset("server.weighting", "uniform", chosen);
}

// Releases of a round are counted, so everybody's have to be known.
void check_countable(const Options& options, const Topology& topology) {
  const std::string chosen = "privacy.placement = " + options.text("privacy.placement");
  if (topology.kind() != TopologyKind::server && options.text("sync.mode") != "bsp")
    refuse("sync.mode = " + options.text("sync.mode") + ": with " + chosen +
           " and asynchronous peers, their releases are not accounted for; use sync.mode = bsp, or "
           "topology.name = parameter_server");
  std::unique_ptr<TreePlan> tree;
  if (topology.kind() == TopologyKind::server) tree = topology.tree_plan(options.integer("data.clients"));
  bool lockstep = options.text("sync.mode") == "bsp";
  for (std::int64_t j = 0; tree && j < tree->aggregators(); ++j)
    lockstep = lockstep && tree_sync_mode(options, *tree, tree->aggregator(j)) == "bsp";
  if (tree && !lockstep)
    refuse(
        "topology.name = tree: with " + chosen +
        " the rounds of a client below it are counted, which needs sync.mode = bsp and topology.tree.sync = "
        "bsp");
}

// Test examples that are protected too must not decide which model is the last.
void check_held_out(Options& options) {
  if (options.text("server.evaluate") == "never") set_not_covered(options, "test_rows", false);
  if (!is_not_covered(options, "test_rows")) return;
  if (const std::string& metric = options.text("run.metric");
      metric != "accuracy" && metric != "loss" && metric != "r2")
    refuse("run.metric = " + metric +
           ": the test examples are held out of the protected data, so the run reports only their accuracy "
           "(or r2) and loss; give test examples of their own (data.test_path), or leave it out");
  if (!splits_by_content(options)) return;
  for (const char* key : {"run.patience", "run.target_accuracy", "run.target_metric"}) {
    if (options.changed(key))
      refuse(std::string(key) + " = " + options.raw(key) +
             ": the test examples are held out of the protected data, and would end the run without noise; "
             "give test examples of their own, or leave it out");
  }
}

// Before the lots are settled.
void list_run_limits(Options& options) {
  const bool counts_rows =
      options.real("privacy.sampling_rate") == 0 ||
      (options.real("privacy.lot_size") == 0 && options.integer("client.batch_size") == 0);
  if (options.text("privacy.placement") == "example" && options.text("data.dataset") != "digits" &&
      counts_rows)
    set_not_covered(options, "row_count");
  set_not_covered(options, "timing",
                  options.text("sync.mode") != "bsp" || options.real("cohort.deadline_s") > 0 ||
                      options.integer("sync.backup_workers") > 0 || options.text("compression.up") == "auto");
  set_not_covered(options, "repeats", options.integer("privacy.repeats") > 1);
  // A foreign loop's first model is always given, and mostly random.
  set_not_covered(options, "initial",
                  !options.text("model.initial").empty() && !options.flag("server.tensors_only"));
  set_not_covered(options, "records");
}

// Runs from before the refusal go on: their checkpoints have the states already.
bool has_stored_states(const Options& options) {
  if (!options.flag("run.resume")) return false;
  const std::filesystem::path folder = resumed_folder(options), file = folder / "config.ini";
  if (!latest_checkpoint(folder / "checkpoint") || !std::filesystem::exists(file)) return false;
  return std::ranges::none_of(parse_ini(read_text(file), file.string()), [](const IniEntry& entry) {
    return entry.key == "client.state_dir" && !entry.value.empty();
  });
}

}  // namespace

void check_private_states(Options& options, RunsIn place) {
  // With placement = example a state is made of noisy gradients, and with client so is a residual.
  const Placement placement = privacy_plan(options).placement;
  if (placement != Placement::client && !has_noisy_sums(placement)) return;
  const bool without_noise =
      trainer_keeps_state(options) || (has_noisy_sums(placement) && keeps_state(options));
  const bool in_folder =
      place == RunsIn::simulation || (place == RunsIn::mpi && options.text("client.state_dir").empty());
  const bool stored = without_noise && in_folder && options.integer("server.checkpoint_every") > 0 &&
                      saves_client_state(options, place == RunsIn::simulation);
  if (stored && place == RunsIn::mpi && placement != Placement::central && !has_stored_states(options))
    refuse("client.state_dir is missing: with privacy.placement = " + options.text("privacy.placement") +
           " the coordinator is not trusted, and its checkpoints would have the clients' states without "
           "noise; give a folder that only the clients read, or server.checkpoint_every = 0");
  set_not_covered(options, "states", stored);
}

void check_listening_cohorts(const Options& options) {
  if (!cohort_samplers().make(options)->listens()) return;
  const std::string chosen = "cohort.sampler = " + options.text("cohort.sampler");
  // The aggregators of a tree have no checkpoints, in which it keeps what it has heard.
  if (options.text("sync.mode") != "bsp" || options.text("topology.name") != "parameter_server")
    refuse(chosen +
           ": chooses the cohorts of synchronous rounds; use topology.name = parameter_server and sync.mode "
           "= bsp, or cohort.sampler = uniform");
  if (options.text("privacy.mechanism") != "none")
    refuse(chosen +
           ": needs the clients' losses, which a private run does not release; use cohort.sampler = uniform");
}

// Each client by itself, so a cohort's size varies.
void check_poisson_cohorts(const Options& options) {
  if (options.text("cohort.sampler") != "poisson") return;
  const std::string chosen = "cohort.sampler = poisson";
  if (options.text("topology.name") != "parameter_server" || options.text("sync.mode") != "bsp")
    refuse(chosen +
           ": draws the cohorts of synchronous rounds; use topology.name = parameter_server and sync.mode = "
           "bsp, or cohort.sampler = uniform");
  if (options.integer("sync.backup_workers") > 0)
    refuse("sync.backup_workers = " + options.raw("sync.backup_workers") + ": with " + chosen +
           " everybody who was drawn counts; use cohort.sampler = uniform");
}

void check_privacy(Options& options, const Topology& topology, const AlgorithmTraits& algorithm,
                   double examples_a_client) {
  if (options.text("privacy.mechanism") != "none") {
    const std::string chosen = "privacy.placement = " + options.text("privacy.placement");
    if (options.text("privacy.placement") == "central") check_central(options, topology);
    check_countable(options, topology);
    if (options.real("data.shared_fraction") > 0)
      refuse("data.shared_fraction = " + options.raw("data.shared_fraction") + ": with " + chosen +
             " each example counts for one client; leave it out");
    if (algorithm.reports_on_tau || options.text("sync.local_steps") == "adaptive")
      refuse("sync.local_steps = adaptive: clients would report gradients without noise, with " + chosen +
             "; use sync.local_steps = configured");
    if (algorithm.exchanges_gradients)
      refuse("algorithm.name = " + options.text("algorithm.name") +
             ": peers exchange gradients inside their steps, without noise; with " + chosen +
             " use algorithm.name = " + algorithm.alternative);
    // An exact number of examples does not leave its client.
    options.preset("server.weighting", "uniform", chosen);
    check_held_out(options);
    list_run_limits(options);
  } else if (splits_by_content(options)) {
    refuse("data.split = content: only used with noise; here privacy.mechanism = none");
  }
  settle_lots(options, examples_a_client);
  settle_privacy(options, options.text("privacy.mechanism") == "none" ? 0 : counting_plan(options).planned);
}

}  // namespace gossamer
