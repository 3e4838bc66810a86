// The rules of models that are cut into parts: pipelines and split learning.
#include "compression/compressor.h"
#include "core/settings/kept_momentum.h"
#include "core/settings/not_covered.h"
#include "core/settings/run_kind.h"
#include "core/settings/split_learning.h"
#include "core/settings/sync_kind.h"
#include "engine/rules/configuration_checks.h"
#include "engine/settings/configuration.h"
#include "pipeline/plan.h"
#include "server/sync/sync_policy.h"

namespace gossamer {

void set_pipeline_defaults(Options& options) {
  if (!is_pipelined(options)) return;
  options.set_default("data.clients", "1");
  if (!options.changed("cohort.size")) options.set_default("cohort.fraction", "1");
  // By default the simulated stages are linked as in one rack.
  options.set_default("network.up_mbps", "10000");
  options.set_default("network.down_mbps", "10000");
  options.set_default("network.latency_ms", "0.1");
  const std::string& name = options.text("algorithm.name");
  const bool averages = name == "fedavg" || name == "fedsgd" || name == "local_sgd" || name == "sync_sgd";
  const bool is_alone =
      options.integer("data.clients") == 1 && options.integer("server.shards") == 1 && averages;
  options.set_default("topology.name", is_alone ? "ring" : "parameter_server");
  // Keep the momentum across rounds, which are only epochs here. Use set(), since set_default() would change
  // the digest of stored runs that give this setting.
  if (averages && in_lockstep(options) && has_momentum(options) && !options.given("client.optimizer_state"))
    options.set("client.optimizer_state", "keep");
}

void derive_stage_count(Options& options) {
  if (!is_pipelined(options)) return;
  const std::string stages = std::to_string(stage_count(options));
  refuse_if(options.changed("pipeline.stages") && options.raw("pipeline.stages") != stages, options,
            "pipeline.stages",
            setting_with_value(options, "pipeline.cuts") + " makes " + stages + "; leave one of them out");
  options.set("pipeline.stages", stages);
}

void check_pipeline(const Options& options) {
  if (!is_pipelined(options)) return;
  const std::string chosen = setting_with_value(options, "pipeline.stages");
  refuse_if(options.text("pipeline.schedule") == "pipedream" && options.integer("client.batch_size") == 0,
            options, "client.batch_size",
            "pipeline.schedule = pipedream needs several batches in flight; give their size, or use 1f1b");
  constexpr std::int64_t kMostNodes = 4096;
  const std::int64_t most = kMostNodes / stage_count(options);
  refuse_if(options.integer("data.clients") > most, options, "data.clients",
            "with " + chosen + " each is a pipeline; expected at most " + std::to_string(most));
  const Node nodes = PipelinePlan(options).nodes();
  refuse_if(options.integer("client.id") >= nodes, options, "client.id",
            "stage s of pipeline p has the id p * pipeline.stages + s; expected less than " +
                std::to_string(nodes));
  refuse_if(keeps_momentum(options) && !sync_policies().make(options)->lockstep(), options,
            "client.optimizer_state",
            "with " + chosen + " and " + setting_with_value(options, "sync.mode") +
                " stages are at work during a checkpoint; use client.optimizer_state = reset");
  refuse_if(keeps_state(options) && !sync_policies().make(options)->lockstep(), options, "compression.up",
            "keeps a residual, which with " + chosen +
                " needs sync.mode = bsp; use a method without one, such as fp16 or qsgd");
}

void apply_split_defaults(Options& options) {
  if (!is_split_learning(options)) return;
  refuse_if(options.text("client.class_weights") == "balanced", options, "client.class_weights",
            "with split.cut all devices have the same weights; list them");
  // A journal would lack the edge server's half of a round, and a device has no use for the whole model.
  options.set("server.journal", "false");
  options.set("model.send", "none");
  if (!is_private_run(options)) return;
  // Privacy needs frozen device layers. Override even a given false, which the config.ini of a run without
  // privacy has by default.
  options.set("split.frozen", "true");
  // Each epoch releases the noisy activations of each example once, as a step of DP-SGD with all examples
  // would.
  for (const char* key : {"privacy.sampling_rate", "privacy.lot_size"}) {
    if (options.real(key) == 0) options.set(key, "1");
    options.preset(key, "1", "private split learning");
  }
  // Omit the leak of the test split: the guarantee here is for data sets of equal size.
  set_not_covered(options, "split", false);
  set_not_covered(options, "labels");
}

}  // namespace gossamer
