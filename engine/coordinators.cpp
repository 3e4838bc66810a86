#include "engine/coordinators.h"

#include <utility>

#include "comms/topologies/topology.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/run_kind.h"
#include "core/settings/strategy_rules.h"
#include "engine/defaults/defaults.h"
#include "server/phases/registry.h"
#include "server/shards/sharded_coordinator.h"

namespace gossamer {

bool are_peers(const Options& options) { return topologies().make(options)->kind() != TopologyKind::server; }

namespace {

std::unique_ptr<Coordinator> make_base_coordinator(const RunSetup& setup, ServerParts parts) {
  const Options& options = setup.options;
  if (options.integer("server.replicas") > 0)
    log_warning("server.replicas = 1: not used, since only shards on separate servers can be lost singly");
  if (parts.shards) return std::make_unique<ShardedCoordinator>(options, setup.initial, parts.shards);
  RoundPhases phases =
      make_round_phases(options, *setup.initial->layout,
                        {setup.examples.scale_width, setup.examples.given_scale, setup.examples.classes});
  const auto tree = topologies().make(options)->tree_plan(options.integer("data.clients"));
  if (tree && parts.aggregators_apart)
    return make_node_coordinator(options, options_of_node, *tree, tree->root(), setup.initial,
                                 std::move(phases));
  return make_coordinator(options, setup.initial, std::move(parts.link_times), std::move(phases));
}

}  // namespace

std::unique_ptr<Coordinator> make_coordinator(const Options& options,
                                              std::shared_ptr<const Parameters> initial, LinkTimes times) {
  RoundPhases phases = make_round_phases(options, *initial->layout);
  return make_coordinator(options, std::move(initial), std::move(times), std::move(phases));
}

std::unique_ptr<Coordinator> make_coordinator(const Options& options,
                                              std::shared_ptr<const Parameters> initial, LinkTimes times,
                                              RoundPhases phases) {
  if (has_aggregator_tree(options))
    return std::make_unique<TreeCoordinator>(options, options_of_node, std::move(initial), std::move(times),
                                             std::move(phases));
  if (options.integer("server.shards") > 1) return make_sharded_coordinator(options, std::move(initial));
  return make_server_coordinator(options, std::move(initial), {}, std::move(phases));
}

std::unique_ptr<Coordinator> choose_coordinator(const RunSetup& setup, ServerParts parts) {
  if (setup.strategy == nullptr && !setup.coordinator && !setup.options.text(kStrategyKey).empty())
    throw ConfigError(
        "server.strategy = " + setup.options.text(kStrategyKey) +
        ": this server has no such strategy; call add_strategy() in C++, pass strategy= in Python, "
        "or leave the setting out");
  auto coordinator = setup.coordinator ? setup.coordinator() : make_base_coordinator(setup, std::move(parts));
  if (setup.strategy != nullptr) coordinator->use(*setup.strategy);
  return coordinator;
}

std::unique_ptr<EdgeAggregator> make_edge_aggregator(const RunSetup& setup, const TreePlan& plan,
                                                     const TreeNode& node) {
  return std::make_unique<EdgeAggregator>(setup.options, options_of_node, plan, node, setup.initial);
}

}  // namespace gossamer
