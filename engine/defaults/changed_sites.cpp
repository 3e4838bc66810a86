#include <algorithm>
#include <utility>

#include "core/logging.h"
#include "core/resumed_folder.h"
#include "core/settings/pooled_data.h"
#include "core/settings/run_kind.h"
#include "core/settings/stored_values.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/configuration_checks.h"

namespace gossamer {
namespace {

bool can_regroup_peers(const Options& options) {
  const TopologyKind kind = kind_of_topology(options.text("topology.name"));
  return kind != TopologyKind::server && kind != TopologyKind::gossip && options.given("data.clients") &&
         !is_private_run(options) && options.integer("topology.min_peers") == 0 &&
         options.integer("pipeline.stages") == 1 && !options.flag("server.tensors_only");
}

}  // namespace

void allow_changed_client_count(Options& options, RunsIn place) {
  options.set("data.first_clients", "0");
  const bool has_sites = options.flag("data.own") && place == RunsIn::zmq && !has_pooled_data(options);
  if (!has_sites && !can_regroup_peers(options)) return;
  const std::string& now = options.raw("data.clients");
  const std::string before = stored_setting(options, "data.clients").value_or(now);
  std::string first = stored_setting(options, "data.first_clients").value_or("0");
  if (first == "0") first = before;
  if (first != now)
    options.set("data.first_clients", first, {Origin::stored, "the clients with which the run began"});
  if (before == now || !has_sites) return;

  // With other values than these, the epsilon, update rule or stored state depends on the number of clients.
  const std::vector<std::pair<std::string, std::vector<std::string>>> independent{
      {"privacy.placement", {"none", "example", "client"}},
      {"algorithm.name", {"fedavg", "fedprox", "fednova"}},
      {"topology.name", {"parameter_server"}},
      {"sync.mode", with_similar_added_modes({"bsp"})},
      {"cohort.sampler", {"uniform", "poisson"}},
      {"server.shards", {"1"}}};
  for (const auto& [key, values] : independent) {
    refuse_if(!std::ranges::contains(values, options.raw(key)), options, "data.clients",
              "the run in " + resumed_folder(options).string() + " has " + before + ", and its " +
                  setting_with_value(options, key) +
                  " rests on that number; begin a new run with its model as model.initial");
  }
  log_info("run.resume: the run goes on with " + now + " sites in place of " + before);
}

}  // namespace gossamer
