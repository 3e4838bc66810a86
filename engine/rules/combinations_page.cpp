#include "engine/rules/combinations.h"
#include "engine/rules/configuration_checks.h"
#include "server/sync/sync_policy.h"

namespace gossamer {
namespace {

using MethodNames = std::vector<std::string>;

MethodNames names_of(const std::vector<MethodGroup>& groups, const std::string& chooser) {
  MethodNames names;
  for (const MethodGroup& group : groups) {
    if (group.chooser != chooser) continue;
    for (const MethodInfo& method : group.methods) names.push_back(method.name);
  }
  return names;
}

// "`a`, `b`"; "-" where there is none.
std::string cell_of(const MethodNames& names) {
  std::string cell;
  for (const std::string& name : names) cell += (cell.empty() ? "`" : ", `") + name + '`';
  return cell.empty() ? "-" : cell;
}

std::string table_of_aggregators(const std::vector<MethodGroup>& groups) {
  MethodNames together = names_of(groups, "sync.mode"), servers = names_of(groups, "topology.name");
  std::erase_if(together, [](const std::string& mode) {
    return sync_policies().make_default(mode)->applies_single_updates();
  });
  std::erase_if(servers, [](const std::string& topology) {
    return kind_of_topology(topology) != TopologyKind::server;
  });
  std::string table =
      "| `server.aggregator` | `sync.mode` | `topology.name` | `server.shards` above 1 | "
      "`privacy.placement = central` |\n|---|---|---|---|---|\n";
  for (const std::string& name : names_of(groups, "server.aggregator")) {
    const AggregatorTraits traits = aggregators().make_default(name)->traits();
    table += "| `" + name + "` | " + (traits.whole_rounds ? cell_of(together) : "all") + " | " +
             (traits.linear ? "all" : cell_of(servers)) + " | " + (traits.elementwise ? "yes" : "no") +
             " | " + (traits.linear ? "yes" : "no") + " |\n";
  }
  return table;
}

std::string table_of_secure_sums(const std::vector<MethodGroup>& groups) {
  MethodNames algorithms = names_of(groups, "algorithm.name"), linear = names_of(groups, "server.aggregator");
  std::erase_if(algorithms, [](const std::string& name) {
    return refusal_of_combination("parameter_server", "bsp", name) ||
           rules_of_algorithm(name).traits.reports_on_tau;
  });
  std::erase_if(linear,
                [](const std::string& name) { return !aggregators().make_default(name)->traits().linear; });
  return "| `privacy.secure_aggregation` | `topology.name` | `sync.mode` | `server.aggregator` | "
         "`algorithm.name` |\n|---|---|---|---|---|\n"
         "| `bonawitz` | `parameter_server`, `tree` | `bsp` | " +
         cell_of(linear) + " | " + cell_of(algorithms) +
         " |\n| `two_servers` | `parameter_server` | `bsp` | " + cell_of(linear) +
         " | the same |\n\n[Secure aggregation](secure_aggregation.md) describes how it combines with other "
         "settings.\n";
}

}  // namespace

std::string algorithms_with(bool AlgorithmTraits::*trait, const std::string& last) {
  MethodNames names;
  for (const AlgorithmRules& rules : algorithm_rules()) {
    if (rules.traits.*trait) names.push_back(rules.info.name);
  }
  return enumerated(names, last);
}

std::string aggregators_with(bool AggregatorTraits::*trait) {
  MethodNames names = aggregators().names();
  std::erase_if(
      names, [&](const std::string& name) { return !(aggregators().make_default(name)->traits().*trait); });
  return enumerated(names);
}

std::optional<std::string> refusal_of_combination(const std::string& topology, const std::string& mode,
                                                  const std::string& algorithm, RunsIn place) {
  return refusal_of_combination(topology, mode, algorithm, rules_of_algorithm(algorithm).traits, place);
}

std::string combinations_page(const std::vector<MethodGroup>& groups) {
  const MethodNames topologies = names_of(groups, "topology.name");
  const MethodNames modes = names_of(groups, "sync.mode");
  const MethodNames algorithms = names_of(groups, "algorithm.name");
  std::string page =
      "# Combinations\n\n"
      "Each cell has the values of `sync.mode` that work with `algorithm.name` (rows) and "
      "`topology.name` (columns).\n"
      "The program refuses all others at the start and names an alternative.\n\n"
      "| |";
  for (const std::string& topology : topologies) page += " `" + topology + "` |";
  page += "\n|---|";
  for (std::size_t i = 0; i < topologies.size(); ++i) page += "---|";
  page += '\n';
  for (const std::string& algorithm : algorithms) {
    page += "| `" + algorithm + "` |";
    for (const std::string& topology : topologies) {
      MethodNames working = modes;
      std::erase_if(working, [&](const std::string& mode) {
        return refusal_of_combination(topology, mode, algorithm).has_value();
      });
      page += ' ' + cell_of(working) + " |";
    }
    page += '\n';
  }
  page +=
      "\n"
      "- `mpi_allreduce` runs under mpirun only.\n"
      "- `server.shards` above 1 needs `parameter_server`, and works with every algorithm but `" +
      algorithms_with(&AlgorithmTraits::reports_on_tau) +
      "`. `server.replicas = 1` needs at least 3 shards and the journal.\n"
      "- The program names further requirements if they are not met, such as whole cohorts, or no "
      "server optimizer without a server.\n\n" +
      table_of_aggregators(groups) + '\n' + table_of_secure_sums(groups) +
      "\n`gossamer list --combinations docs/combinations.md` writes this page from what the methods state "
      "(`AlgorithmTraits`, `AggregatorTraits`).\n";
  return page;
}

}  // namespace gossamer
