#include "core/settings/split_learning.h"
#include "engine/rules/table/feature_list.h"
#include "pipeline/plan.h"

namespace gossamer::table {

void add_split_features(FeatureList& t) {
  const Condition split = described_condition("split.cut", is_split_learning, "set");
  const Condition dense =
      !setting_is("split.compression", "top_k") && !setting_is("split.gradient_compression", "top_k");
  t.topic = "Split learning";
  t.feature("no_split", !split);
  t.require_default("split.", "only used with split.cut");

  t.feature("dense_split", dense);
  t.require_default("split.density", "only used with split.compression = top_k");

  t.feature("split_learning", split, {{"split.cut", "conv2"}});
  // Refuse pipelines first, or a later rule would blame a setting that pipelines have only defaulted.
  t.require_default("pipeline.stages pipeline.cuts", "with {} the model is cut between device and edge");
  t.require("algorithm.name", "fedavg fedsgd local_sgd", "with {} both sides make plain local steps");
  t.require("server.optimizer", kPlainServerOptimizers, "with {} no device can compute a gradient alone");
  t.require("server.evaluate", "server never", "with {} no device has the whole model");
  t.require("model.send", "sites none", "with {} no device gets the whole model");
  t.require("data.standardize", "false true", "with {} devices answer only requests for training");
  t.require("run.device", "cpu", "with {} both sides train on the CPU");
  t.require("privacy.secure_aggregation", "none", "with {} the edge reads each device's activations");
  t.require("compression.up", "none", "with {} split.compression compresses the activations");
  t.require("compression.down", "none", "with {} split.gradient_compression compresses the gradients");
  t.require("sync.mode", modes_and_similar_added("bsp"), "with {} rounds are synchronous");
  t.require("topology.name", "parameter_server", "with {} the one server is the edge");
  t.require_default("devices.emulated", "with {} the edge takes part in each step, and would see its waits");
  t.require_defaults_outside_mode(Mode::split, "not possible with {}");

  t.feature("early_exit", is_set("split.exit_weight"));
  t.require("model.loss", "cross_entropy", "an exit ({}) needs a softmax");
  t.require_default("client.class_weights", "not possible with {}");

  t.feature("private_split", split && has_noise_mechanism());
  t.require("privacy.mechanism", "gaussian", "with {} activations are clipped in the L2 norm");
  t.require("privacy.placement", "example", "with {} the edge sees each example's activations");
  t.require("privacy.clipping", "flat", "with {} an example's activations are clipped as a whole");
  t.require("split.labels", "edge", "the gradients of a device's last layers would leave it without noise");
  t.require("split.exit_weight", "0", "the update of an exit would leave its device without noise");
  t.require("data.split", "auto position", "with {} an example's features must not decide its device");
  t.require("data.missing", "refuse mean", "with {} features must not decide whether an example is sent");
}

void add_pipeline_features(FeatureList& t) {
  const Condition pipeline = described_condition("pipeline.stages", is_pipelined, "above 1");
  t.topic = "Pipelines";
  t.feature("no_pipeline", !pipeline);
  t.require_default("pipeline.", "only used with pipeline.stages above 1, or pipeline.cuts");

  t.feature("pipeline", pipeline, {{"pipeline.stages", "2"}});
  t.require("algorithm.name", "fedavg fedsgd local_sgd sync_sgd diloco downpour dc_asgd fedasync fedbuff",
            "with {} stages make plain local steps");
  t.require("topology.name", "ring parameter_server", "with {} stages average in a ring or at one server");
  t.require("server.optimizer", kPlainServerOptimizers, "with {} no stage can compute a gradient alone");
  t.require("server.evaluate", "server never", "with {} no client has the whole model");
  t.require("data.standardize", "false true", "with {} stages send no sums of their features");
  t.exclude("compression.up", "auto adacomp", "needs whole updates, and with {} each stage sends its part");
  t.require_default("sync.backup_workers sync.late sync.local_steps sync.pull",
                    "with {} all stages of a pipeline do the same work in each round");
  t.require_defaults_outside_mode(Mode::pipeline, "with {} the stages do not support it");

  t.feature("pipeline_ring", pipeline && setting_is("topology.name", "ring"));
  t.require_defaults_outside_mode(Mode::pipeline_ring, "needs a server, and with {} the stages form a ring",
                                  kOneServer);

  t.feature("pipedream", setting_is("pipeline.schedule", "pipedream"));
  t.require_default("pipeline.micro_batches", "{} has whole batches in flight", "gpipe or 1f1b");

  t.feature("dense_pipeline", !setting_is("pipeline.compression", "top_k") &&
                                  !setting_is("pipeline.gradient_compression", "top_k"));
  t.require_default("pipeline.density",
                    "only used with pipeline.compression or pipeline.gradient_compression = top_k");
}

}  // namespace gossamer::table
