#include <algorithm>
#include <map>

#include "core/text.h"
#include "engine/configuration.h"
#include "engine/rules/combinations.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/feature_pairs.h"
#include "server/sync/sync_policy.h"

namespace gossamer {
namespace {

using MethodNames = std::vector<std::string>;

// "`a`, `b`"; "-" where there is none.
std::string cell_of(const MethodNames& names) {
  std::string cell;
  for (const std::string& name : names) cell += (cell.empty() ? "`" : ", `") + name + '`';
  return cell.empty() ? "-" : cell;
}

std::string table_of_aggregators() {
  MethodNames servers = topologies().names();
  std::erase_if(servers, [](const std::string& topology) {
    return kind_of_topology(topology) != TopologyKind::server;
  });
  std::string table =
      "| `server.aggregator` | `sync.mode` | `topology.name` | `server.shards` above 1 | "
      "`privacy.placement = central` |\n|---|---|---|---|---|\n";
  for (const std::string& name : aggregators().names()) {
    const AggregatorTraits traits = aggregators().make_default(name)->traits();
    table += "| `" + name + "` | " + (traits.whole_rounds ? cell_of(modes_for_whole_rounds()) : "all") +
             " | " + (traits.linear ? "all" : cell_of(servers)) + " | " +
             (traits.elementwise ? "yes" : "no") + " | " + (traits.linear ? "yes" : "no") + " |\n";
  }
  return table;
}

// Columns have the numbers of the rows, since the names would make the table too wide.
std::string matrix_of_features() {
  std::map<std::pair<const Feature*, const Feature*>, bool> allowed;
  for (const FeaturePair& pair : feature_pairs())
    allowed[{pair.first, pair.second}] = allowed[{pair.second, pair.first}] = pair.refusal.empty();
  std::string head = "| feature |", rule = "|---|", rows, examples = "| feature | example |\n|---|---|\n";
  int number = 0;
  for (const Feature& row : feature_table()) {
    if (row.example.empty()) continue;
    head += ' ' + std::to_string(++number) + " |";
    rule += ":-:|";
    rows += "| " + std::to_string(number) + " " + row.name + " |";
    for (const Feature& column : feature_table()) {
      if (!column.example.empty())
        rows += &row == &column ? " |" : allowed.at({&row, &column}) ? " ✓ |" : " - |";
    }
    rows += '\n';
    MethodNames settings;
    for (const auto& [key, value] : row.example) settings.push_back(joined({key, value}, " = "));
    examples += "| " + row.name + " | " + cell_of(settings) + " |\n";
  }
  return head + '\n' + rule + '\n' + rows + '\n' + examples;
}

std::string table_of_requirements() {
  const auto schema = full_schema();
  std::string table = "| feature | setting | accepted | reason |\n|---|---|---|---|\n";
  for (const Feature& feature : feature_table()) {
    for (const Requirement& requirement : feature.requirements) {
      const auto specs = settings_of(requirement, *schema);
      MethodNames keys, accepted = accepted_values(requirement, *specs.front());
      // A mode's list is the shorter the other way round.
      for (const OptionSpec& spec : schema->specs()) {
        const bool is_meant = std::ranges::count(specs, &spec) > 0;
        if (requirement.keys.empty() ? !is_meant && spec.choosers.empty() : is_meant)
          keys.push_back(spec.key);
      }
      const std::string values = requirement.is_exclusion ? "all but " + cell_of(requirement.values)
                                 : accepted.empty()       ? "the default"
                                                          : cell_of(accepted);
      table += "| " + feature.name + (requirement.keys.empty() ? " | all but " : " | ") + cell_of(keys) +
               " | " + values + " | " + reason_of(requirement, '`' + feature.setting + '`') + " |\n";
    }
  }
  return table;
}

}  // namespace

std::string combinations_page() {
  const auto schema = full_schema();
  const MethodNames& topologies = schema->find("topology.name")->choices;
  std::string page =
      "# Combinations\n\nThe program refuses whatever does not go together at the start, in one line that "
      "names "
      "an alternative.\n\n## Features\n\nA tick means that the examples of the two features, listed below, "
      "are "
      "accepted together. Other values may have another verdict. `gossamer list --json` has the reason for "
      "each "
      "refused pair.\n\n" +
      matrix_of_features() +
      "\n## Algorithms\n\nEach cell has the values of `sync.mode` that work with `algorithm.name` (rows) and "
      "`topology.name` (columns). `mpi_allreduce` runs under mpirun only.\n\n"
      "| |";
  for (const std::string& topology : topologies) page += " `" + topology + "` |";
  page += "\n|---|";
  for (std::size_t i = 0; i < topologies.size(); ++i) page += "---|";
  page += '\n';
  for (const std::string& algorithm : schema->find("algorithm.name")->choices) {
    page += "| `" + algorithm + "` |";
    for (const std::string& topology : topologies) {
      MethodNames working = sync_policies().names();
      std::erase_if(working, [&](const std::string& mode) {
        return refusal_of_combination(topology, mode, algorithm).has_value();
      });
      page += ' ' + cell_of(working) + " |";
    }
    page += '\n';
  }
  return page + "\n## Aggregators\n\n" + table_of_aggregators() +
         "\n## Requirements\n\nA method's own settings follow the setting that chooses it. The program names "
         "further "
         "requirements if they are not met, such as the size of a cohort.\n\n" +
         table_of_requirements() +
         "\n`gossamer list --combinations docs/combinations.md` writes this page.\n";
}

}  // namespace gossamer
