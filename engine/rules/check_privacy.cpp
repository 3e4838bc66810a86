#include <algorithm>
#include <cmath>

#include "client/state/client_states.h"
#include "client/trainers/rules/training_rules.h"
#include "compression/compressor.h"
#include "core/resumed_folder.h"
#include "core/settings/not_covered.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"
#include "datasets/splits/content_split.h"
#include "engine/rules/configuration_checks.h"
#include "server/run_privacy.h"
#include "server/tree/edge_aggregator.h"

namespace gossamer {
namespace {

// Checks that all aggregators are synchronous, so that each client's releases per round can be counted.
void check_synchronous_tree(const Options& options, const TreePlan& tree) {
  for (std::int64_t j = 0; j < tree.aggregators(); ++j)
    refuse_if(tree_sync_mode(options, tree, tree.aggregator(j)) != "bsp", options, "topology.name",
              "with " + setting_with_value(options, "privacy.placement") +
                  " the rounds of a client below it are counted, which needs topology.tree.sync = bsp");
}

// If the test examples are held out of the protected data, refuses extra metrics on them, and early stopping
// by them.
void check_protected_test_examples(Options& options) {
  if (never_evaluates(options)) set_not_covered(options, "test_rows", false);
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

// With a delta of 1 / records, publishing one record whole would count as private.
void choose_delta(Options& options, double examples_a_client) {
  constexpr int kLeastDigits = 5;
  keep_stored_value(options, "privacy.delta");
  if (options.given("privacy.delta")) return;
  auto records = static_cast<double>(options.integer("data.clients"));
  if (has_example_noise(options)) {
    records *= examples_a_client > 0
                   ? examples_a_client
                   : options.real("privacy.lot_size") / options.real("privacy.sampling_rate");
  }
  const int digits = static_cast<int>(std::log10(std::max(1.0, std::round(records)))) + 1;
  if (digits > kLeastDigits) options.set("privacy.delta", "1e-" + std::to_string(digits));
}

// Lists in privacy.not_covered the leaks that these settings cause.
void list_uncovered_leaks(Options& options) {
  const TopologyKind kind = kind_of_topology(options.text("topology.name"));
  const bool sums_in_order = kind != TopologyKind::server && kind != TopologyKind::gossip;
  set_not_covered(options, "timing",
                  (!in_lockstep(options) && !sums_in_order) || options.real("cohort.deadline_s") > 0 ||
                      options.integer("sync.backup_workers") > 0 ||
                      compresses_with(options, UpdateMethod::automatic));
  set_not_covered(options, "repeats", options.integer("privacy.repeats") > 1);
  // List model.initial as a leak, except with a user's loop, whose initial model is usually random.
  set_not_covered(options, "initial",
                  !options.text("model.initial").empty() && !options.flag("server.tensors_only"));
  set_not_covered(options, "records");
}

// Returns whether a resumed run's checkpoints hold the client states already, so that refusing is no use.
bool checkpoints_hold_client_states(const Options& options) {
  const auto folder = stored_setting(options, "client.state_dir", "");
  return folder && folder->empty();
}

}  // namespace

void check_noiseless_client_states(Options& options, RunsIn place) {
  // In a private run, client states can lack noise only with placement = client or noisy sums. Under DP-SGD
  // all states come from noisy gradients, and with placement = client the residuals do.
  const Placement placement = privacy_plan(options).placement;
  if (placement != Placement::client && !has_noisy_sums(placement)) return;
  const bool without_noise =
      trainer_keeps_state(options) || (has_noisy_sums(placement) && keeps_state(options));
  const bool in_folder =
      place == RunsIn::simulation || (place == RunsIn::mpi && options.text("client.state_dir").empty());
  const bool stored = without_noise && in_folder && options.integer("server.checkpoint_every") > 0 &&
                      saves_client_state(options, place == RunsIn::simulation);
  if (stored && place == RunsIn::mpi && placement != Placement::central &&
      !checkpoints_hold_client_states(options))
    refuse("client.state_dir is missing: with privacy.placement = " + options.text("privacy.placement") +
           " the coordinator is not trusted, and its checkpoints would have the clients' states without "
           "noise; give a folder that only the clients read, or server.checkpoint_every = 0");
  set_not_covered(options, "states", stored);
}

void check_privacy(Options& options, const TreePlan* tree, double examples_a_client) {
  if (is_private_run(options)) {
    if (tree != nullptr) check_synchronous_tree(options, *tree);
    // Weight clients equally, since their exact numbers of examples are not sent.
    options.preset("server.weighting", "uniform", setting_with_value(options, "privacy.placement"));
    check_protected_test_examples(options);
    list_uncovered_leaks(options);
  }
  if (has_example_noise(options)) {
    keep_stored_value(options, "privacy.sampling_rate");
    keep_stored_value(options, "privacy.lot_size");
  }
  settle_lots(options, examples_a_client);
  if (is_private_run(options)) choose_delta(options, examples_a_client);
  settle_privacy(options, !is_private_run(options) ? 0 : counting_plan(options).planned);
}

}  // namespace gossamer
