// Warnings of a real run about the settings of simulated devices and links.
#include <string>
#include <vector>

#include "comms/topologies/topology.h"
#include "core/logging.h"
#include "core/settings/run_kind.h"
#include "core/settings/split_learning.h"
#include "core/text/text.h"
#include "engine/rules/notices.h"
#include "pipeline/plan.h"

namespace gossamer {
namespace {

bool describes_simulated_devices(const Options& options, const std::string& key) {
  if (key == "devices.straggler_fraction") return options.real("devices.straggler_slowdown") > 1;
  return (key.starts_with("devices.") || key.starts_with("network.")) && key != "devices.emulated" &&
         key != "devices.partial_work" && key != "network.emulated_latency_ms";
}

// Speeds, rates and latency describe a device at their defaults too. The other defaults turn something off.
bool is_set_by_user(const Options& options, const std::string& key) {
  const bool is_never_off = key == "devices.speed" || key == "network.up_mbps" ||
                            key == "network.down_mbps" || key == "network.latency_ms";
  return is_never_off ? options.chosen(key) : options.changed(key);
}

bool can_be_emulated(const std::string& key, bool among_peers) {
  if (among_peers) return key.starts_with("devices.") && !key.starts_with("devices.availability");
  return key != "network.server_mbps" && !key.starts_with("network.upper_");
}

}  // namespace

void announce_ignored_device_settings(const Options& options) {
  const bool among_peers = kind_of_topology(options.text("topology.name")) != TopologyKind::server;
  const bool is_cut = is_pipelined(options) || is_split_learning(options);
  const bool may_emulate = !is_cut && !is_private_run(options) && !has_secure_aggregation(options);
  std::vector<std::string> possible, impossible;
  for (const OptionSpec& spec : options.schema().specs()) {
    if (describes_simulated_devices(options, spec.key) && is_set_by_user(options, spec.key))
      (may_emulate && can_be_emulated(spec.key, among_peers) ? possible : impossible).push_back(spec.key);
  }
  if (options.flag("devices.emulated")) {
    if (impossible.empty() && among_peers) impossible.emplace_back("the links between peers");
    if (impossible.empty() && has_aggregator_tree(options))
      impossible.emplace_back("the links above aggregators");
    if (!impossible.empty())
      log_warning("devices.emulated = true: does not emulate " + joined(impossible) +
                  ", so the run may be faster than its simulation");
    return;
  }
  std::vector<std::string> parts;
  if (!possible.empty())
    parts.push_back(joined(possible) +
                    ": no effect in a real run; give devices.emulated = true to the server and each client");
  if (!impossible.empty())
    parts.push_back(joined(impossible) + ": only used by gossamer simulate" +
                    (is_cut ? ", and to choose where the model is cut" : ""));
  if (!parts.empty()) log_warning(joined(parts, "; "));
}

}  // namespace gossamer
