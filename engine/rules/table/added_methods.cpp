#include "core/settings/added_methods.h"

#include "engine/rules/table/feature_list.h"

namespace gossamer::table {
namespace {

Condition is_method_added_by(const char* key, const std::string& function) {
  return described_condition(
      key, [key](const Options& options) { return is_added(options, key); }, "from `" + function + "()`");
}

}  // namespace

void add_user_method_features(FeatureList& t) {
  const Condition model = is_method_added_by("model.name", "add_model");
  const Condition loop = is_method_added_by("algorithm.name", "add_loop");
  const Condition mode = is_method_added_by("sync.mode", "add_sync_mode");
  const std::string opaque = "needs to know the layers, and {} is compiled code";
  t.topic = "Methods added in C++";
  t.feature("added_model", model);
  t.require_default("pipeline.stages pipeline.cuts split.cut", opaque);
  t.require("quantization.method", "none", opaque);
  t.exclude("pruning.method", "filters", opaque);
  t.suggest_values("magnitude");

  t.feature("added_loop", loop);
  t.exclude("privacy.placement", "example", "the steps of {} have neither clipping nor noise",
            "algorithm.name = fedavg");
  t.suggest_values("central");
  t.require("client.optimizer_state", "reset", "{} makes its own optimizer");

  const auto keeps_state = [](const Options& options) {
    return is_added(options, "algorithm.name") && rules_of_algorithm(options).traits.client_state;
  };
  t.feature("added_loop_with_state",
            described_condition("algorithm.name", keeps_state, "a loop that keeps state"));
  t.require("topology.name", kServerTopologies, "the checkpoints of peers have no room for the state of {}");

  t.feature("added_strategy", is_method_added_by("server.strategy", "add_strategy"));
  t.require("algorithm.name", "fedprox " + algorithms_matching([](const AlgorithmRules& rules) {
                                return rules.plain_training;
                              }),
            "has a rule of its own at the server, like {}");
  t.require_default("pipeline.stages pipeline.cuts split.cut", "{} needs the whole model");

  t.feature("added_loop_without_module", !model && loop);
  t.require("algorithm.name", "fedavg", "the loop trains only a module of add_model()");

  t.feature("added_sync_mode", mode);
  t.require("privacy.mechanism", "none", "no accountant knows the releases of {}", "sync.mode = bsp");
  t.require("privacy.secure_aggregation", "none", "{} may end a round with too few to hide among",
            "sync.mode = bsp");

  const auto is_barrier = [](const Options& options) {
    return in_lockstep(options) && !ends_rounds_early(options);
  };
  const std::string asked = "only a single server asks {} when to go on";
  const std::string partial = "{} does not wait for all clients";
  t.feature("added_rounds", mode && !described_condition("sync.mode", is_barrier, "one that waits for all"));
  t.require("topology.name", "parameter_server", asked);
  t.require_default("server.shards pipeline.stages pipeline.cuts split.cut", asked);
  t.require("server.aggregator", linear_aggregators(), "needs a known number of updates, and " + partial);
  t.exclude("cohort.sampler", "poisson", partial);
  t.require_default("model.personal", partial);
  t.exclude("algorithm.name", algorithms_matching([](const AlgorithmRules& rules) {
              return rules.traits.client_state || rules.traits.needs == AlgorithmTraits::Needs::one_model;
            }),
            partial);
}

}  // namespace gossamer::table
