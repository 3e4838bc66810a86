#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "core/text/text.h"
#include "engine/rules/combinations.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/feature_pairs.h"
#include "engine/settings/configuration.h"
#include "server/sync/sync_policy.h"

namespace gossamer {
namespace {

using MethodNames = std::vector<std::string>;

// Formats names as "`a`, `b`", or as "-" if there are none.
std::string names_as_table_cell(const MethodNames& names) {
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
    table += "| `" + name + "` | " +
             (traits.whole_rounds ? names_as_table_cell(sync_modes_with_whole_rounds()) : "all") + " | " +
             (traits.linear ? "all" : names_as_table_cell(servers)) + " | " +
             (traits.elementwise ? "yes" : "no") + " | " + (traits.linear ? "yes" : "no") + " |\n";
  }
  return table;
}

std::string feature_title(const Feature& feature) {
  static const std::map<std::string, std::string> terms{{"foreign_loop", "own loop"},
                                                        {"copies", "replicas"},
                                                        {"all_reduce", "all-reduce"},
                                                        {"example_privacy", "DP-SGD"},
                                                        {"client_privacy", "local DP"},
                                                        {"central_privacy", "central DP"},
                                                        {"distributed_privacy", "distributed DP"}};
  std::string words = terms.contains(feature.name) ? terms.at(feature.name) : feature.name;
  std::ranges::replace(words, '_', ' ');
  return words;
}

// Returns a matrix of the pairs that work, whose columns have the rows' numbers, and a table of the examples.
std::string table_of_features() {
  std::set<std::pair<const Feature*, const Feature*>> allowed;
  for (const FeaturePair& pair : feature_pairs()) {
    if (pair.refusal.empty()) allowed.insert({{pair.first, pair.second}, {pair.second, pair.first}});
  }
  std::string head = "| |", rule = "|---|", rows, examples = "\n| feature | example |\n|---|---|\n";
  int number = 0;
  for (const Feature& feature : feature_table()) {
    if (feature.example.empty()) continue;
    head += ' ' + std::to_string(++number) + " |";
    rule += ":-:|";
    rows += "| " + std::to_string(number) + ' ' + feature_title(feature) + " |";
    for (const Feature& other : feature_table()) {
      if (&other == &feature) {
        rows += " - |";
      } else if (!other.example.empty()) {
        rows += allowed.contains({&feature, &other}) ? " ✓ |" : " |";
      }
    }
    rows += '\n';
    MethodNames settings;
    for (const auto& [key, value] : feature.example) settings.push_back(joined({key, value}, " = "));
    examples += "| " + feature_title(feature) + " | " + names_as_table_cell(settings) + " |\n";
  }
  return head + '\n' + rule + '\n' + rows + examples;
}

using SpecSet = std::set<const OptionSpec*>;

// Returns the settings' names, with "section.*" for a whole section, and without the methods' own settings.
MethodNames short_names(const OptionSchema& schema, const SpecSet& specs) {
  const auto section_of = [](const OptionSpec& spec) {
    return spec.key.substr(0, spec.key.find('.')) + ".*";
  };
  std::set<std::string> partial, names;
  for (const OptionSpec& spec : schema.specs()) {
    if (spec.choosers.empty() && !specs.contains(&spec)) partial.insert(section_of(spec));
  }
  for (const OptionSpec* spec : specs) {
    if (spec->choosers.empty())
      names.insert(partial.contains(section_of(*spec)) ? spec->key : section_of(*spec));
  }
  return {names.begin(), names.end()};
}

// Describes the settings that `mode` refuses. Skips and extends `listed`, those already named in this topic.
std::string settings_outside_mode(const OptionSchema& schema, Mode mode, SpecSet& listed) {
  SpecSet refused, accepted;
  for (const OptionSpec& spec : schema.specs()) {
    if (spec.is_in_any(mode)) {
      accepted.insert(&spec);
    } else if (listed.insert(&spec).second) {
      refused.insert(&spec);
    }
  }
  const MethodNames these = short_names(schema, refused), others = short_names(schema, accepted);
  return these.size() <= others.size() ? names_as_table_cell(these)
                                       : "All settings but " + names_as_table_cell(others);
}

std::string lists_of_requirements() {
  const auto schema = full_schema();
  std::string text, topic;
  SpecSet listed;
  for (const Feature& feature : feature_table()) {
    if (feature.requirements.empty()) continue;
    if (std::exchange(topic, feature.topic) != feature.topic) {
      text += "\n### " + topic + '\n';
      listed.clear();
    }
    text += "\nIf " + feature.condition + ":\n\n";
    for (const Requirement& requirement : feature.requirements) {
      MethodNames keys = requirement.keys;
      for (std::string& key : keys) key += key.ends_with('.') ? "*" : "";
      const std::string values = '`' + joined(requirement.values, "` or `") + '`';
      text += "- " + (keys.empty() ? settings_outside_mode(*schema, requirement.unless_in, listed)
                                   : names_as_table_cell(keys));
      text += requirement.values.empty()
                  ? " must not be changed"
                  : (requirement.is_exclusion ? " must not be " : " must be ") + values;
      text += ": " + requirement_reason(requirement, '`' + feature.setting + '`') + ".\n";
    }
  }
  return text;
}

}  // namespace

std::string combinations_page() {
  const auto schema = full_schema();
  const MethodNames& topologies = schema->find("topology.name")->choices;
  std::string page =
      "# Combinations\n\nGossamer refuses whatever does not go together at the start, in one line that "
      "names an alternative.\n\n## Features\n\n"
      "A ✓ marks two features that work together; columns have the rows' numbers. The matrix tries one "
      "example per feature, with `data.clients = 8`. Other values can differ either way: "
      "secure aggregation refuses `compression.up = int8`, but takes `random_k`, `random_mask` and "
      "`low_rank`; gossip takes `compression.up = int8`, but refuses `adacomp`. "
      "[Requirements](#requirements) has "
      "the rules, and `gossamer list --json` the reason for each refused pair.\n\n" +
      table_of_features() +
      "\n- An own loop is a training loop in [Python](python.md) or [C](c_interface.md). It goes with "
      "all-reduce and "
      "gossip only in a simulation. Python has personal tensors by `roles`, in place of `model.personal`.\n"
      "- Gossip takes `compression.up` as `compression.down`.\n"
      "- [Data parallel](data_parallel.md) is `gossamer.torch.DistributedDataParallel` or `data_parallel`, "
      "or `gossamer_peer_open()` in C.\n"
      "- Several pipelines have `topology.name = parameter_server` by default, which asynchronous modes, "
      "robust "
      "aggregation and compression need. A single one has `ring`.\n"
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
      page += ' ' + names_as_table_cell(working) + " |";
    }
    page += '\n';
  }
  return page + "\n## Aggregators\n\n" + table_of_aggregators() +
         "\n## Requirements\n\nA method's own settings follow the setting that chooses it. Gossamer names "
         "further "
         "requirements if they are not met, such as the size of a cohort.\n" +
         lists_of_requirements() +
         "\n`gossamer list --combinations docs/combinations.md` writes this page.\n";
}

}  // namespace gossamer
