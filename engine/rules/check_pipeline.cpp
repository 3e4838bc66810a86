#include "compression/compressor.h"
#include "core/settings/kept_momentum.h"
#include "engine/rules/configuration_checks.h"
#include "pipeline/plan.h"
#include "server/sync/sync_policy.h"

namespace gossamer {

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

}  // namespace gossamer
