#include "engine/rules/combinations.h"

#include <algorithm>
#include <vector>

#include "comms/topologies/topology.h"
#include "core/settings/added_methods.h"
#include "engine/rules/configuration_checks.h"
#include "server/sync/sync_policy.h"

namespace gossamer {
namespace {

using Names = std::vector<std::string>;

// The sync modes that a topology supports, and the reason why it refuses the others.
struct TopologyModes {
  Names modes;
  std::string why;
};

TopologyModes topology_sync_modes(TopologyKind kind) {
  switch (kind) {
    case TopologyKind::server:
      return {sync_policies().names(), ""};
    case TopologyKind::all_reduce:
    case TopologyKind::library_all_reduce:
      return {{"bsp", "ssp"}, "each all-reduce needs every peer"};
    case TopologyKind::gossip:
      break;
  }
  return {{"bsp", "ssp", "async"}, "there is no server whose model could have versions"};
}

bool is_all_reduce(TopologyKind kind) {
  return kind == TopologyKind::all_reduce || kind == TopologyKind::library_all_reduce;
}

}  // namespace

std::string join_as_prose(const std::vector<std::string>& names, const std::string& last) {
  std::string text;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (i > 0) text += i + 1 == names.size() ? ' ' + last + ' ' : ", ";
    text += names[i];
  }
  return text;
}

std::vector<std::string> aggregators_with_trait(bool AggregatorTraits::*trait) {
  Names names = aggregators().names();
  std::erase_if(
      names, [&](const std::string& name) { return !(aggregators().make_default(name)->traits().*trait); });
  return names;
}

std::vector<std::string> sync_modes_with_whole_rounds() {
  Names modes = sync_policies().names();
  std::erase_if(modes, [](const std::string& mode) {
    return sync_policies().make_default(mode)->applies_single_updates();
  });
  return modes;
}

std::vector<std::string> with_similar_added_modes(std::vector<std::string> modes) {
  for (const AddedMethod& added : added_methods("sync.mode")) {
    if (std::ranges::any_of(modes,
                            [&](const std::string& mode) { return kind_of_sync(mode) == added.kind(); }))
      modes.push_back(added.info.name);
  }
  return modes;
}

std::optional<std::string> refusal_of_combination(const std::string& topology, const std::string& mode,
                                                  const std::string& algorithm, RunsIn place) {
  const AlgorithmTraits& traits = rules_of_algorithm(algorithm).traits;
  const TopologyKind kind = kind_of_topology(topology);
  if (kind == TopologyKind::library_all_reduce && (place == RunsIn::simulation || place == RunsIn::zmq))
    return "topology.name = " + topology +
           ": MPI's own collective, which runs under mpirun only; use topology.name = ring";
  using Needs = AlgorithmTraits::Needs;
  if (traits.needs == Needs::summing_peers && !is_all_reduce(kind)) {
    Names summing = topologies().names();
    std::erase_if(summing, [](const std::string& name) { return !is_all_reduce(kind_of_topology(name)); });
    return "topology.name = " + topology + ": algorithm.name = " + algorithm +
           " needs peers that all-reduce their gradients; use topology.name = " + join_as_prose(summing);
  }
  if (traits.needs == Needs::neighbours && kind != TopologyKind::gossip)
    return "topology.name = " + topology + ": algorithm.name = " + algorithm +
           " needs neighbours with a model each; use topology.name = gossip, or algorithm.name = " +
           traits.alternative;
  if (traits.needs == Needs::one_model && topology != "parameter_server" && !is_all_reduce(kind))
    return "topology.name = " + topology + ": algorithm.name = " + algorithm +
           " needs all clients at one model; use topology.name = parameter_server, ring or reduction_tree, "
           "or "
           "algorithm.name = " +
           traits.alternative;
  if (traits.needs == Needs::server && topology != "parameter_server") {
    return "topology.name = " + topology + ": algorithm.name = " + algorithm +
           (kind == TopologyKind::server ? " needs a server right above its clients;" : " needs a server;") +
           " use topology.name = parameter_server, or algorithm.name = " + traits.alternative;
  }
  if (!traits.sync_modes.empty() &&
      !std::ranges::contains(with_similar_added_modes(traits.sync_modes), mode)) {
    return "sync.mode = " + mode + ": algorithm.name = " + algorithm +
           " works with sync.mode = " + join_as_prose(traits.sync_modes) + " only, since " + traits.why;
  }
  const TopologyModes of_topology = topology_sync_modes(kind);
  if (!std::ranges::contains(with_similar_added_modes(of_topology.modes), mode)) {
    return "sync.mode = " + mode + ": not with topology.name = " + topology + ", where " + of_topology.why +
           "; use sync.mode = " + join_as_prose(of_topology.modes) +
           ", or topology.name = " + (mode == "async" ? "gossip or " : "") + "parameter_server";
  }
  return std::nullopt;
}

}  // namespace gossamer
