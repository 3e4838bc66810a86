#include <algorithm>
#include <cmath>

#include "client/state/saved_states.h"
#include "client/trainers/rules/training_rules.h"
#include "compression/compressor.h"
#include "core/settings/not_covered.h"
#include "core/settings/run_kind.h"
#include "core/settings/stored_values.h"
#include "core/settings/sync_kind.h"
#include "core/text/text.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/configuration_checks.h"
#include "server/run_privacy.h"

namespace gossamer {
namespace {

void fit_lots(Options& options, double examples_a_client) {
  const auto batch = static_cast<double>(options.integer("client.batch_size"));
  if (examples_a_client > 0 && batch > examples_a_client)
    refuse("client.batch_size = " + options.raw("client.batch_size") +
           ": with privacy.placement = example the nominal size of a lot; clients have " +
           shortest(examples_a_client) + " examples on average; expected at most that");
  if (options.real("privacy.sampling_rate") == 0) {
    if (examples_a_client == 0)
      refuse("privacy.sampling_rate is missing: how many examples clients have is not known here");
    options.fit("privacy.sampling_rate", shortest(batch == 0 ? 1 : batch / examples_a_client),
                "client.batch_size, of a client's mean number of examples");
  }
  if (options.real("privacy.lot_size") > 0) return;
  if (batch == 0 && examples_a_client == 0)
    refuse("privacy.lot_size is missing: how many examples clients have is not known here");
  const double all = options.real("privacy.sampling_rate") * examples_a_client;
  options.fit("privacy.lot_size", shortest(batch == 0 ? all : batch), "by client.batch_size");
}

// With a delta of 1 / records, publishing one record whole would count as private.
void fit_delta(Options& options, double examples_a_client) {
  constexpr int kLeastDigits = 5;
  if (options.given("privacy.delta")) return;
  auto records = static_cast<double>(options.integer("data.clients"));
  if (has_example_noise(options)) {
    records *= examples_a_client > 0
                   ? examples_a_client
                   : options.real("privacy.lot_size") / options.real("privacy.sampling_rate");
  }
  const int digits = static_cast<int>(std::log10(std::max(1.0, std::round(records)))) + 1;
  if (digits > kLeastDigits)
    options.fit("privacy.delta", "1e-" + std::to_string(digits),
                "below one in the number of protected records");
}

// Returns whether a resumed run's checkpoints hold the client states already, so that refusing is no use.
bool checkpoints_hold_client_states(const Options& options) {
  return stored_setting(options, "client.state_dir") == "";
}

}  // namespace

void choose_signatures(Options& options) {
  if (has_secure_aggregation(options) && !options.text("security.roster").empty() &&
      !options.given("privacy.signed"))
    options.fit("privacy.signed", "true", "security.roster is given");
}

void choose_for_privacy(Options& options, double examples_a_client) {
  if (!is_private_run(options)) return;
  // Weight clients equally, since their exact numbers of examples are not sent.
  options.preset("server.weighting", "uniform", setting_with_value(options, "privacy.placement"));
  if (has_example_noise(options)) fit_lots(options, examples_a_client);
  fit_delta(options, examples_a_client);
}

void fit_noise(Options& options) {
  if (!is_private_run(options)) return;
  if (const auto noise = noise_for_target(options, counting_plan(options).planned))
    options.reset("privacy.noise_multiplier", *noise,
                  "the least with which run.rounds keep to privacy.target_epsilon");
}

void list_uncovered_leaks(Options& options) {
  if (!is_private_run(options)) return;
  if (never_evaluates(options)) set_not_covered(options, "test_rows", false);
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

void list_noiseless_client_states(Options& options, RunsIn place) {
  // In a private run, client states can lack noise only with placement = client or noisy sums. Under DP-SGD
  // all states come from noisy gradients, and with placement = client the residuals do.
  const Placement placement = privacy_plan(options).placement;
  if (placement != Placement::client && !has_noisy_sums(placement)) return;
  const bool without_noise =
      trainer_keeps_state(options) || (has_noisy_sums(placement) && keeps_state(options));
  const bool in_folder =
      place == RunsIn::simulation || (place == RunsIn::mpi && options.text("client.state_dir").empty());
  const bool stored = without_noise && in_folder && options.integer("server.checkpoint_every") > 0 &&
                      clients_keep_state(options);
  if (stored && place == RunsIn::mpi && placement != Placement::central &&
      !checkpoints_hold_client_states(options))
    refuse("client.state_dir is missing: with privacy.placement = " + options.text("privacy.placement") +
           " the coordinator is not trusted, and its checkpoints would have the clients' states without "
           "noise; give a folder that only the clients read, or server.checkpoint_every = 0");
  set_not_covered(options, "states", stored);
}

}  // namespace gossamer
