#include "core/settings/strategy_rules.h"
#include "engine/rules/table/feature_list.h"

namespace gossamer::table {
namespace {

constexpr const char* kNoiseAndMasks = "privacy.mechanism privacy.secure_aggregation";

Condition strategy_has_part(const char* part) {
  const std::string text = std::string("`") + kStrategyKey + "` has `" + part + '`';
  return {kStrategyKey, [part](const Options& options) { return strategy_has(options, part); }, text};
}

}  // namespace

void add_strategy_features(FeatureList& t) {
  t.topic = "Strategies";
  t.feature("strategy", is_set(kStrategyKey));
  t.require("topology.name", kServerTopologies, "a strategy needs a server");
  t.require("sync.mode", modes_and_similar_added("bsp"), "a strategy needs synchronous rounds");
  t.require_default("server.shards", "a strategy needs the whole model in one process");

  t.feature("strategy_plan", strategy_has_part("plan"));
  t.require(kNoiseAndMasks, "none", "a strategy's plan() could single out a client",
            "settings under app. in place of plan()");
  t.require("topology.name", "parameter_server",
            "a strategy's plan() does not reach clients below aggregators");

  t.feature("strategy_plan_evaluation", strategy_has_part("plan_evaluation"));
  t.require(kNoiseAndMasks, "none", "a strategy's plan_evaluation() could single out a client");
  t.require("topology.name", "parameter_server",
            "a strategy's plan_evaluation() does not reach clients below aggregators");

  const std::string hidden = "hides the single updates that a strategy's aggregate() needs";
  t.feature("strategy_aggregate", strategy_has_part("aggregate"));
  t.require(kNoiseAndMasks, "none", hidden, "update()");
  t.require("topology.name", "parameter_server", hidden, "update()");
  t.require("server.aggregator", "mean", "a strategy's aggregate() replaces it");
  t.require_default("server.neighbour_mixing", "a strategy's aggregate() replaces it");

  t.feature("strategy_update", strategy_has_part("update"));
  t.require("server.optimizer", "sgd", "a strategy's update() replaces it");
  t.require_default("server.lr", "a strategy's update() makes the server's step");

  t.feature("strategy_extra", strategy_has_part("extra"));
  t.require(kNoiseAndMasks, "none", "lets only the update leave a client, not a strategy's extra");
  t.require("pruning.method", "none", "would prune a strategy's extras");
  t.require_default("topology.tree.rounds topology.tree.sync topology.tree.filter",
                    "would mix a strategy's extras of several rounds");

  t.feature("questions", strategy_has_part("questions"));
  t.require(kNoiseAndMasks, "none", "answers to questions have neither noise nor masks");
  t.require("topology.name", "parameter_server", "questions need one server");
  t.require_default(
      "compression. pruning. attack. model.initial run.resume server.optimizer server.aggregator",
      "a run of questions has no model");
  t.require_default("cohort.deadline_s", "each question has its own timeout");
}

// Adds the features of an update, which a user's loop reveals only when it submits one.
void add_update_features(FeatureList& t) {
  const std::string ignores = "would ignore the weight of an update";
  t.feature("own_weight", condition_checked_by_caller("an update has a `weight`"));
  t.require(kNoiseAndMasks, "none", "an update's own weight could give its client away");
  t.require("server.aggregator", "mean", ignores);
  t.require("sync.mode", modes_and_similar_added("bsp"), "an update's own weight needs synchronous rounds");
  t.require("topology.name", kServerTopologies, "an update's own weight needs a server");
  t.require_default("topology.tree.sync", "an update's own weight needs synchronous rounds");
  t.require("server.weighting", "examples", ignores);

  const std::string partial = "an update with a mask or smaller tensors";
  t.feature("partial_update", condition_checked_by_caller("an update has a `mask` or smaller tensors"));
  t.require(kNoiseAndMasks, "none", "with " + partial + ", a value may have a single sender");
  t.require("topology.name", "parameter_server", partial + " needs one server");
  t.require_default("server.shards", partial + " needs one server");
  t.require("sync.mode", modes_and_similar_added("bsp"), partial + " needs synchronous rounds");
  t.require("server.aggregator", "mean", partial + " can only be averaged");
  t.require_default("server.neighbour_mixing", partial + " can only be averaged");
  t.require("compression.up pruning.method attack.name", "none", partial + " is sent as it is");

  t.feature("aggregated_partial_update", condition_checked_by_caller("its strategy also has `aggregate`"));
  t.require_default(kStrategyKey, "aggregate() takes whole updates, without a mask or smaller tensors",
                    "update()");
}

}  // namespace gossamer::table
