#include <algorithm>
#include <cmath>

#include "client/trainers/rules/presets.h"
#include "core/cohort/cohort_size.h"
#include "core/resumed_folder.h"
#include "core/settings/kept_momentum.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "engine/rules/configuration_checks.h"
#include "server/sync/sync_policy.h"

namespace gossamer {
namespace {

// Returns how many clients the server has training at a time, or in a tree the number of the root's children.
std::int64_t concurrent_senders(const Options& options, const TreePlan* tree) {
  return tree != nullptr ? tree->root().children : cohort_size(options);
}

// Returns the default server.lr of adam, yogi and adagrad in rounds without staleness, and 0 for the others.
double adaptive_server_lr(const Options& options) {
  const std::string& optimizer = options.text("server.optimizer");
  return optimizer == "adagrad" ? 0.1 : optimizer == "adam" || optimizer == "yogi" ? 0.03 : 0;
}

void set_default_server_lr(Options& options, double rate) {
  keep_stored_value(options, "server.lr");
  options.set_default("server.lr", shortest_float(static_cast<float>(rate)));
}

// Momentum makes steps 1 / (1 - beta) times as long, which stale updates do not bear. So lowers the `rate`
// that would suit sgd by that factor. Returns false for any other optimizer, or if no update can be stale.
bool set_momentum_server_lr(Options& options, double rate, std::int64_t senders) {
  if (options.text("server.optimizer") != "momentum" || senders < 2) return false;
  const double share = std::max(0.001, 1 - options.real("server.momentum.beta"));
  set_default_server_lr(options, std::min(1.0, rate * share));
  return true;
}

// Lowers server.lr so that a cohort's updates together make one step. Staleness acts as a momentum
// (Mitliagkas et al. 2016), so full steps of small buffers oscillate or diverge. Mixing has its own rate.
void set_buffered_server_lr(Options& options, std::int64_t senders) {
  if (senders < 2 || options.text("sync.correction") == "mixing") return;
  const auto buffer = static_cast<double>(options.integer("sync.buffer"));
  const auto cohort = static_cast<double>(senders);
  // The rate under async, times the root of the buffer, as Adam's rate grows with the root of a batch.
  if (const double rate = adaptive_server_lr(options); rate > 0)
    return set_default_server_lr(options, rate * std::min(1.0, std::sqrt(buffer) / cohort));
  if (set_momentum_server_lr(options, buffer / cohort, senders)) return;
  if (buffer >= cohort || options.text("server.optimizer") != "sgd") return;
  keep_stored_value(options, "server.lr");
  options.set_default("server.lr", std::to_string(buffer / cohort));
}

}  // namespace

std::string setting_causing_client_state(const Options& options) {
  const char* key = "algorithm.name";
  if (!rules_of_algorithm(options).traits.client_state) {
    if (keeps_momentum(options) && options.changed("client.optimizer_state")) key = "client.optimizer_state";
    if (!options.text("model.personal").empty()) key = "model.personal";
  }
  return std::string(key) + " = " + options.text(key);
}

bool states_need_every_update(const Options& options) {
  return rules_of_algorithm(options).traits.client_state || !options.text("model.personal").empty();
}

bool set_adaptive_server_lr(Options& options, std::int64_t steps_a_round) {
  const double rate = adaptive_server_lr(options);
  if (rate > 0) options.set_default("server.lr", shortest(rate / static_cast<double>(steps_a_round)));
  return rate > 0;
}

void resolve_sync_mode(Options& options, const AlgorithmTraits& algorithm, const TreePlan* tree) {
  const std::string mode = options.text("sync.mode");
  const auto policy = sync_policies().make(options);
  const std::string chosen = "sync.mode = " + mode;
  if (options.text("sync.local_steps") == "adaptive" && !options.given("client.lr")) {
    // Allow more local steps than the schema's defaults, which suit linear models at low learning rates.
    options.set_default("sync.phi", "5e-5");
    options.set_default("sync.budget_s", "30");
  }
  if (policy->lockstep()) {
    if (policy->backups() > 0 && cohort_size(options) + policy->backups() > options.integer("data.clients"))
      refuse("sync.backup_workers = " + std::to_string(policy->backups()) + ": a cohort of " +
             std::to_string(cohort_size(options)) +
             " and its backups are more than data.clients = " + options.raw("data.clients") +
             "; give a smaller " + (options.given("cohort.fraction") ? "cohort.fraction" : "cohort.size"));
    if (states_need_every_update(options) && policy->backups() > 0)
      refuse("sync.backup_workers = " + std::to_string(policy->backups()) + ": " +
             setting_causing_client_state(options) + " needs every client in every round; leave it out");
    return;
  }
  if (states_need_every_update(options) && !pulls_on_request(options))
    refuse(chosen + ": " + setting_causing_client_state(options) +
           " keeps a state on every client and works with sync.mode = bsp" +
           (algorithm.exchanges_on_request ? " or async" : " only"));
  // Each update has the weight 1, since no cohort exists whose examples could normalize it.
  options.preset("server.weighting", "uniform", chosen);
  if (policy->everybody_works()) {
    preset_whole_cohort(options, chosen);
    set_adaptive_server_lr(options, options.integer("data.clients"));  // each update is a step
    set_momentum_server_lr(options, 1, options.integer("data.clients"));
    return;
  }
  if (mode == "buffered") set_buffered_server_lr(options, concurrent_senders(options, tree));
  // A round is one update here, so scale the defaults by the cohort's size.
  if (policy->applies_single_updates()) {
    const std::int64_t cohort = concurrent_senders(options, tree);
    // Scale server.lr down, or a cohort's updates would add up to many times their mean. Exceptions: mixing,
    // which has its own rate, and an algorithm that sums updates, if the user has chosen client.lr for it.
    const bool adds_up = algorithm.adds_up && options.given("client.lr");
    const double share = 1 / static_cast<double>(cohort);
    if (!set_adaptive_server_lr(options, cohort) && options.text("sync.correction") == "none" && !adds_up &&
        !set_momentum_server_lr(options, share, cohort))
      options.set_default("server.lr", std::to_string(share));
    options.set_default("run.eval_every", std::to_string(cohort));
    options.set_default("run.rounds", std::to_string(options.integer("run.rounds") * cohort));
    const char* const every = "server.checkpoint_every";
    options.set_default(every,
                        std::to_string(std::stoll(options.schema().find(every)->default_value) * cohort));
  }
}

}  // namespace gossamer
