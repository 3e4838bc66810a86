#include "compression/model_codec.h"
#include "engine/rules/table/feature_list.h"

namespace gossamer::table {

void add_compression_features(FeatureList& t) {
  const std::string whole = "compression.down = fp16, bf16 or int8 with compression.down_form = model";
  const Condition differences =
      described_condition("compression.down", sends_differences, "applied to differences of models");
  const std::string sends = "{} sends differences between models, and ";
  t.topic = "Compression";
  t.feature("compression", !setting_is("compression.up", "none"), {{"compression.up", "int8"}});

  t.feature("automatic_compression", setting_is("compression.up", "auto"));
  t.require("topology.name", "parameter_server", "{} needs one server that times rounds and chooses");
  t.require("sync.mode", modes_and_similar_added("bsp"), "{} times synchronous rounds");
  t.require("server.shards", "1", "{} would time an update's parts together");
  t.require("sync.local_steps", "configured equal", "{} compares rounds with equal numbers of steps");
  t.exclude("compression.error_feedback", "off", "{} goes from method to method by their residual");
  t.exclude("compression.momentum_correction", "on", "{} keeps a residual and nothing else");

  t.feature("whole_models", !differences);
  t.require_default("topology.gossip.consensus_step topology.gossip.trains_from",
                    "is for models whose differences are sent", "compression.down_form = difference");

  t.feature("model_differences", differences, {{"compression.down", "top_k"}});
  t.exclude("algorithm.name", "codistillation", sends + "it learns from whole models", whole);
  t.require("sync.late", "cancel", sends + "a client would hold two of them", whole);
  t.require("quantization.method", "none", sends + "calibration needs whole ones", whole);

  const Condition gossip = is_topology(TopologyKind::gossip), lockstep = has_synchronous_rounds();
  t.feature("differences_of_a_server", differences && !gossip);
  t.require("sync.mode", modes_and_similar_added("bsp"),
            sends + "each client would hold a version of its own", whole);

  t.feature("synchronous_differences", differences && gossip && lockstep);
  t.require("topology.gossip.method", "d_psgd", sends + "a peer's neighbours would change", whole);

  t.feature("asynchronous_differences", differences && gossip && !lockstep);
  t.require("topology.gossip.method", "pairwise", sends + "each needs an answer", whole);
  t.exclude("compression.down", "powersgd", "would need its factors for each neighbour");
  t.suggest_values("one_bit top_k");
  t.require_default("topology.gossip.consensus_step", "only used with topology.gossip.method = d_psgd");
}

void add_pruning_features(FeatureList& t) {
  const char* const method = "pruning.method";
  const std::string own_masks = "{} gives each client a mask of its own in each round";
  const std::string no_matrices = "needs matrices, but {} leaves single weights";
  const std::string pruning = "pruning.method = magnitude or filters";
  t.topic = "Pruning";
  t.feature("no_pruning", setting_is(method, "none"));
  t.require_default("pruning.", "not used with {}", pruning);

  t.feature("pruning", setting_is(method, "magnitude filters"), {{method, "magnitude"}});
  t.require("topology.name", "parameter_server", "{} needs one server that sends the mask");
  t.require("sync.mode", modes_and_similar_added("bsp"),
            "{} changes the mask of all clients between two rounds");
  t.require("algorithm.name", "fedavg fedsgd fedprox scaffold fednova feddyn diloco local_sgd",
            "{} needs local steps from the server's newest model");
  t.require("sync.late", "cancel", "{} cannot read an update under an earlier mask");
  t.require("privacy.placement", "none client central example",
            "{} changes the length of updates, on which the epsilon of distributed noise depends");
  t.suggest_values("example");

  t.feature("structured_updates", setting_is(method, "structured_updates"), {{method, "structured_updates"}});
  t.require_default("pruning.start_round pruning.end_round pruning.cuts", "not used with {}", pruning);
  t.require("topology.name", kServerTopologies, "{} needs a server");
  t.require("algorithm.name",
            "fedavg fedsgd fedprox fednova diloco local_sgd downpour fedasync fedbuff dc_asgd",
            "{} needs clients whose update is nothing but their local steps");
  t.require("privacy.secure_aggregation", "none", own_masks);
  t.require("server.aggregator", "mean", own_masks);
  t.require("attack.name", "none label_flip sign_flip gaussian", own_masks);
  t.exclude("compression.up", "powersgd low_rank", no_matrices);

  t.feature("masks", !setting_is(method, "none"));
  t.require("server.shards", "1", "{} needs the whole model at one server");
  t.require("sync.local_steps", "configured equal", "{} needs a fixed number of local steps");

  t.feature("pruned_weights", setting_is(method, "magnitude"));
  t.exclude("compression.up compression.down", "powersgd low_rank", no_matrices);

  t.feature("pruned_filters", setting_is(method, "filters"));
  t.require("model.name", "mlp cnn lenet dp_cnn easgd_cnn resnet18",
            "{} needs hidden convolutions or dense layers");
}

void add_training_features(FeatureList& t) {
  const char* const method = "quantization.method";
  const char* const teacher = "distillation.teacher";
  const std::string afterwards = "gossamer export --int8 with public data";
  const std::string calibrate = "quantization.method = calibrate";
  t.topic = "DiLoCo";
  t.feature("diloco", setting_is("algorithm.name", "diloco"));
  t.require_default("algorithm.diloco.", "only gossamer.torch.DistributedDataParallel sends fragments");

  t.topic = "FedSGD";
  const std::string reset = "client.optimizer_state = reset";
  t.feature("steps_at_server", setting_is("client.optimizer_state", "server"));
  t.require("algorithm.name", "fedsgd", "{} needs one gradient per round");
  t.require("topology.name", "parameter_server", "{} needs one server", reset);
  t.require("sync.mode", modes_and_similar_added("bsp"), "{} steps by the mean gradient of a round", reset);
  t.require_default("server.optimizer server.lr server.strategy", "with {} client.optimizer makes the step",
                    reset);
  t.require_default(
      "server.shards server.tensors_only pipeline.stages pipeline.cuts split.cut model.personal "
      "pruning.method "
      "quantization.method",
      "{} needs the whole gradient of a built-in loop at one server", reset);
  t.require("privacy.mechanism privacy.secure_aggregation", "none",
            "bounds updates, and with {} clients send gradients", reset);

  t.topic = "GPUs";
  t.feature("gpu", !setting_is("run.device", "cpu"));
  t.exclude("privacy.placement", "example", "single examples' gradients are clipped on the CPU",
            "run.device = cpu");
  t.suggest_values("central");

  t.feature("cpu", setting_is("run.device", "cpu"));
  t.require("run.precision", "float32", "has an effect only if run.device names a GPU");

  t.topic = "Distillation";
  // A checksum without a file counts as a teacher, so that the loader reports the missing file.
  t.feature("no_teacher", !is_set(teacher) && !is_set("distillation.teacher_checksum"));
  t.require_default("distillation.", "has no effect unless you give distillation.teacher");

  t.feature("distillation", is_set(teacher), {{teacher, "teacher.pt"}, {"distillation.public", "teacher"}});
  t.require("model.loss", "cross_entropy binary_cross_entropy", "gives no probabilities, which {} compares");

  t.feature("private_distillation", has_noise_mechanism() && is_set(teacher));
  t.require("distillation.public", "teacher",
            "the epsilon of {} does not count a teacher's knowledge, so it must have learned from public "
            "data only");

  t.feature("public_distillation", setting_is("distillation.public", "data") && is_set(teacher));
  t.require_default("model.initial", "the teacher's guarantee, which {} passes on, does not cover it");

  t.topic = "Quantization";
  t.feature("no_rounded_steps", !setting_is(method, "aware"));
  t.require_default("quantization.warmup_rounds", "not used with {}", "quantization.method = aware");

  t.feature("no_quantization", setting_is(method, "none"));
  t.require_default("quantization.examples", "not used with {}", calibrate + " or aware");

  t.feature("quantization", !setting_is(method, "none"), {{method, "calibrate"}});
  t.require("privacy.mechanism", "none", "{} sends extremes of the clients' data without noise", afterwards);
  t.require("privacy.secure_aggregation", "none", "the ranges of {} are not sums", afterwards);
  t.require_default("model.file", "{} is for built-in models", "PyTorch to quantize the module");

  // Clients derive the quantization grid from the model that they start from, so it must be the server's.
  t.feature("rounded_steps", setting_is(method, "aware"));
  t.require("algorithm.name", "fedavg fedsgd local_sgd diloco fedprox fednova scaffold feddyn",
            "{} needs plain steps from the server's model", calibrate);
  t.require("run.device", "cpu", "{} rounds steps on the CPU only", calibrate);
}

void add_simulation_features(FeatureList& t) {
  const char* const attack = "attack.name";
  t.topic = "Attacks";
  t.feature("no_attack", setting_is(attack, "none"));
  t.require_default("attack.clients", "only used with attack.name");

  t.feature("attack", !setting_is(attack, "none"), {{attack, "sign_flip"}});
  t.exclude("algorithm.name", algorithms_with_trait(&AlgorithmTraits::exchanges_gradients),
            "peers exchange gradients, and {} changes a round's update");

  t.feature("flipped_labels", setting_is(attack, "label_flip"));
  t.exclude("data.target", "number", "{} needs classes to flip", "attack.name = sign_flip");

  const std::string waits = "the waits of {} reveal a site's number of examples";
  const std::string plain = "devices.emulated = false";
  t.topic = "Emulated devices";
  t.feature("emulated_devices", setting_is("devices.emulated", "true"), {{"devices.emulated", "true"}});
  t.require("privacy.mechanism", "none", waits, plain);
  t.require("privacy.secure_aggregation", "none", waits, plain);
  t.require_default("network.emulated_latency_ms", "with {} clients wait for network.latency_ms already");

  t.topic = "Energy";
  t.feature("energy", setting_is("energy.modelled", "true"), {{"energy.modelled", "true"}});
  t.require("topology.name", kServerTopologies, "{} does not model the radio of peers");
  t.require("privacy.mechanism", "none", "the figures of {} reveal who took part with how many examples");
}

}  // namespace gossamer::table
