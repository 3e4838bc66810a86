#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "compression/compressor.h"
#include "compression/trial.h"
#include "core/cohort/cohort_size.h"
#include "core/resumed_folder.h"
#include "core/settings/run_kind.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/configuration_checks.h"
#include "server/sync/sync_policy.h"

namespace gossamer {
namespace {

// A server, or an inner node of a tree, that runs its own aggregator.
struct AggregatingNode {
  std::string name;
  std::string mode_key;  // the setting that chooses its sync mode
  Options options;
};

std::vector<AggregatingNode> aggregating_nodes(const Options& options, const TreePlan* tree) {
  if (tree == nullptr) return {{"the server", "sync.mode", options}};
  std::vector<AggregatingNode> places{
      {"the root", "sync.mode", options_of_node(options, *tree, tree->root())}};
  // Check only the first node of each level, which has the fewest children.
  for (std::int64_t j = 0; j < tree->aggregators(); ++j) {
    const TreeNode& node = tree->aggregator(j);
    if (j == 0 || tree->aggregator(j - 1).level != node.level)
      places.push_back(
          {"an aggregator of the tree", "topology.tree.sync", options_of_node(options, *tree, node)});
  }
  return places;
}

std::string aggregators_for_single_updates() {
  std::vector<std::string> names = aggregators().names();
  std::erase_if(names, [](const std::string& name) {
    const AggregatorTraits traits = aggregators().make_default(name)->traits();
    return !traits.whole_rounds || traits.fewest_updates > 1;
  });
  return join_as_prose(names);
}

// Checks that `place` suits an aggregator of whole rounds. `chosen` names the aggregator in messages.
void check_node_suits_aggregator(const AggregatingNode& place, const AggregatorTraits& traits,
                                 const std::string& chosen) {
  const std::string& mode = place.options.text("sync.mode");
  if (sync_policies().make(place.options)->applies_single_updates())
    refuse(
        place.mode_key + " = " + mode + ": " + chosen +
        " compares the updates of a round with each other, and here each changes the model by itself; use " +
        place.mode_key + " = " + join_as_prose(sync_modes_with_whole_rounds()) +
        ", or server.aggregator = " + join_as_prose(aggregators_with_trait(&AggregatorTraits::linear)));
  const std::int64_t updates =
      mode == "buffered" ? place.options.integer("sync.buffer") : cohort_size(place.options);
  if (updates >= traits.fewest_updates) return;
  const std::string needed = std::to_string(traits.fewest_updates);
  std::vector<std::string> ways;
  if (place.name != "the server") {
    ways.emplace_back("larger cohorts");
  } else if (mode == "buffered") {
    ways.push_back("sync.buffer = " + needed);
  } else if (place.options.integer("data.clients") >= traits.fewest_updates) {
    ways.push_back("cohort.size = " + needed);
  }
  const std::string key = "server." + place.options.text("server.aggregator") + ".bad_clients";
  if (updates >= 3 && place.options.schema().find(key) != nullptr)
    ways.push_back(key + " = " + std::to_string((updates - 3) / 2));
  ways.push_back("server.aggregator = " + aggregators_for_single_updates());
  refuse(chosen + ": needs " + needed + " updates in a round, and " + place.name + " has " +
         std::to_string(updates) + " here; use " + join_as_prose(ways));
}

// Returns the setting that makes updates too sparse for the aggregator, or nothing. An aggregator that sorts
// each coordinate's values cuts off those that only a few updates have.
std::optional<std::string> too_sparse_setting(const Options& options) {
  const AggregatorTraits traits = make_aggregator(options)->traits();
  if (!traits.elementwise || !traits.whole_rounds) return std::nullopt;
  const bool trims = options.text("server.aggregator") == "trimmed_mean";
  const double cut = trims ? options.real("server.trimmed_mean.share") : 0.5;
  if (cut == 0) return std::nullopt;
  if (options.text("topology.tree.filter") != "none") return "topology.tree.filter";
  if (has_update_compressor(options) &&
      try_compressor(options, up_compressors(), options.integer("run.rounds")).values <= cut)
    return "compression.up";
  return std::nullopt;
}

}  // namespace

void check_updates_are_dense(const Options& options) {
  if (continues_stored_run(options)) return;
  if (const auto key = too_sparse_setting(options))
    refuse(setting_with_value(options, "server.aggregator") + ": with " + setting_with_value(options, *key) +
           " most values of an update are 0, and the others are cut off as extremes, so nothing is learned; "
           "use server.aggregator = centered_clipping, or " +
           *key + " = none");
}

void check_aggregator(const Options& options, const TreePlan* tree) {
  const AggregatorTraits traits = aggregators().make(options)->traits();
  if (!traits.whole_rounds) {
    if (options.integer("server.neighbour_mixing") > 0)
      refuse("server.neighbour_mixing = " + options.raw("server.neighbour_mixing") +
             ": server.aggregator = " + options.text("server.aggregator") +
             " does not compare updates; use server.aggregator = " + aggregators_for_single_updates());
    return;
  }
  const std::string chosen = "server.aggregator = " + options.text("server.aggregator");
  for (const AggregatingNode& place : aggregating_nodes(options, tree))
    check_node_suits_aggregator(place, traits, chosen);
}

}  // namespace gossamer
