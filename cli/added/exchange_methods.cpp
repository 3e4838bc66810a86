// The topologies and sync modes of add_topology() and add_sync_mode().
#include <torch/torch.h>

#include "cli/added/adapters.h"
#include "cli/added/users_code.h"
#include "core/cohort/cohort_size.h"
#include "core/settings/added_methods.h"
#include "engine/settings/configuration.h"

namespace gossamer {
namespace {

const Options& default_settings() {
  static const Options defaults(full_schema());
  return defaults;
}

// Makes a user's method, which may read any setting. If `options` has only some settings, as when a registry
// passes it, the method gets the defaults of all settings instead.
auto make_added_method(const std::string& chosen, const auto& make, const Options& options) {
  const bool has_all = options.schema().find("data.clients") != nullptr;
  return run_users_code<ConfigError>(chosen, [&] { return make(has_all ? options : default_settings()); });
}

SyncKind kind_of_policy(const SyncPolicy& policy) {
  if (policy.lockstep()) return SyncKind::lockstep;
  if (policy.everybody_works()) return SyncKind::bounded;
  return policy.applies_single_updates() ? SyncKind::single_updates : SyncKind::buffered;
}

// Returns whether the policy would end a round without the last client. ready() has no side effects, so it
// can be tried before the run.
bool skips_last_client(const SyncPolicy& policy, const Options& options) {
  constexpr Round kMostRounds = 10'000;
  for (Round round = 1; round <= std::min(options.integer("run.rounds"), kMostRounds); ++round) {
    for (const std::int64_t all : {cohort_size(options), options.integer("data.clients")}) {
      if (policy.ready({.round = round, .started = all, .arrived = all - 1, .needed = all})) return true;
    }
  }
  return false;
}

}  // namespace

void detail::add_all_reduce(const std::string& name, const Registry<Topology>::Factory& make) {
  const auto factory = [make, chosen = "topology.name = " + name](const Options& options) {
    auto topology = make_added_method(chosen, make, options);
    if (topology->kind() != TopologyKind::all_reduce)
      throw ConfigError(chosen + ": only an all-reduce can be added; topology.graph gives gossip any graph");
    return topology;
  };
  add_method("topology.name",
             {{name, "an all-reduce of this executable", "", {}}, Registry<Topology>::Factory(factory)});
}

void detail::register_sync_policy(const std::string& name, const Registry<SyncPolicy>::Factory& make) {
  const std::string chosen = "sync.mode = " + name;
  const auto kind = [=] { return kind_of_policy(*make_added_method(chosen, make, default_settings())); };
  const auto factory = [=](const Options& options) {
    auto policy = make_added_method(chosen, make, options);
    if (kind_of_policy(*policy) != kind())
      throw ConfigError(chosen + ": its traits depend on the settings; add each kind under its own name");
    if (policy->backups() != 0 || !policy->cancels_late_work())
      throw ConfigError(chosen + ": only bsp has backups() and cancels_late_work(); end a round by ready()");
    return policy;
  };
  const auto ends_early = [factory](const Options& options) {
    const auto policy = factory(options);
    return policy->lockstep() && skips_last_client(*policy, options);
  };
  add_method("sync.mode", {.info = {name, "a sync mode of this executable", "", {}},
                           .make = Registry<SyncPolicy>::Factory(factory),
                           .kind = kind,
                           .ends_rounds_early = ends_early});
}

}  // namespace gossamer
