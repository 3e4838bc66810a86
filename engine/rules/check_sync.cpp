#include "core/cohort/cohort_size.h"
#include "core/settings/kept_momentum.h"
#include "core/settings/run_kind.h"
#include "engine/rules/configuration_checks.h"
#include "server/sync/sync_policy.h"

namespace gossamer {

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

void check_sync_mode(const Options& options, const AlgorithmTraits& algorithm) {
  const auto policy = sync_policies().make(options);
  if (policy->lockstep()) {
    if (policy->backups() == 0) return;
    const std::string backups = "sync.backup_workers = " + std::to_string(policy->backups()) + ": ";
    if (states_need_every_update(options) || algorithm.reports_on_tau)
      refuse(backups + setting_causing_client_state(options) +
             " needs every client in every round; leave it out");
    if (cohort_size(options) + policy->backups() > options.integer("data.clients"))
      refuse(backups + "a cohort of " + std::to_string(cohort_size(options)) +
             " and its backups are more than data.clients = " + options.raw("data.clients") +
             "; give a smaller " + (options.given("cohort.fraction") ? "cohort.fraction" : "cohort.size"));
  } else if (states_need_every_update(options) && !pulls_on_request(options)) {
    refuse(setting_with_value(options, "sync.mode") + ": " + setting_causing_client_state(options) +
           " keeps a state on every client and works with sync.mode = bsp" +
           (algorithm.exchanges_on_request ? " or async" : " only"));
  }
}

void check_deadline(const Options& options) {
  refuse_if(
      states_need_every_update(options) && options.real("cohort.deadline_s") > 0, options,
      "cohort.deadline_s",
      setting_causing_client_state(options) + " needs every client in every round; leave the deadline out");
}

}  // namespace gossamer
