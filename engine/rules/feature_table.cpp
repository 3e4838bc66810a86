// If a feature does not work with a method by default, its accepted methods are listed, so that a new one is
// refused until somebody has looked at it.
#include <algorithm>
#include <iterator>
#include <sstream>

#include "compression/model_codec.h"
#include "core/kept_momentum.h"
#include "core/split_learning.h"
#include "core/text.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/features.h"
#include "pipeline/plan.h"

namespace gossamer {
namespace {

// Here, several values or keys are one text with spaces between them.
std::vector<std::string> words_in(const std::string& text) {
  std::istringstream stream(text);
  return {std::istream_iterator<std::string>(stream), {}};
}

// `setting` is the one that refusals name; of two conditions, that of the first.
struct Condition {
  std::string setting;
  FeatureTest test;
  std::string text, negated{};  // for the manual
};
Condition operator!(const Condition& a) { return {a.setting, std::not_fn(a.test), a.negated, a.text}; }
Condition operator&&(const Condition& a, const Condition& b) {
  const auto both = [first = a.test, second = b.test](const Options& options) {
    return first(options) && second(options);
  };
  return {a.setting, both, a.text + " and " + b.text};
}

// "`key` is `state`".
Condition stated(const std::string& key, FeatureTest test, const std::string& state) {
  return {key, std::move(test), '`' + key + "` is " + state, '`' + key + "` is not " + state};
}
Condition is(const char* key, const std::string& values) {
  const std::vector<std::string> listed = words_in(values);
  const auto test = [key, listed](const Options& options) {
    return std::ranges::count(listed, options.raw(key)) > 0;
  };
  return stated(key, test, '`' + joined(listed, "` or `") + '`');
}
Condition is_set(const char* key) {
  return stated(
      key, [key](const Options& options) { return options.changed(key); }, "set");
}
Condition known_to_caller(const std::string& text) { return {"", nullptr, text}; }
Condition is_topology(TopologyKind kind) {
  std::vector<std::string> names = topologies().names();
  std::erase_if(names, [&](const std::string& name) { return kind_of_topology(name) != kind; });
  return is("topology.name", joined(names, " "));
}
Condition has_noise_mechanism() { return !is("privacy.mechanism", "none"); }
Condition has_synchronous_rounds() { return is("sync.mode", "bsp"); }

// Requirements belong to the feature before them.
struct FeatureList {
  using Text = const std::string&;

  void feature(Text name, const Condition& condition, const ExampleSettings& example = {}) {
    features.push_back({name, condition.setting, condition.test, {}, example, when, topic, condition.text});
  }
  void require(Text keys, Text values, Text reason, Text otherwise = {}) {
    features.back().requirements.push_back({words_in(keys), words_in(values), reason, otherwise});
  }
  void require_default(Text keys, Text reason, Text otherwise = {}) { require(keys, "", reason, otherwise); }
  void exclude(Text keys, Text values, Text reason, Text otherwise = {}) {
    require(keys, values, reason, otherwise);
    features.back().requirements.back().is_exclusion = true;
  }
  // Settings that do not declare the mode must have their defaults.
  void require_declared(Mode mode, Text reason, Text otherwise = {}) {
    require_default("", reason, otherwise);
    features.back().requirements.back().unless_in = mode;
  }

  std::vector<Feature> features;
  Checked when = Checked::before_presets;
  std::string topic;
};

std::string algorithms_that(bool (*fits)(const AlgorithmRules&)) {
  std::string names;
  for (const AlgorithmRules& rules : algorithm_rules()) names += fits(rules) ? rules.info.name + ' ' : "";
  return names;
}
std::string algorithms_of(bool AlgorithmTraits::*trait) {
  std::string names;
  for (const AlgorithmRules& rules : algorithm_rules())
    names += rules.traits.*trait ? rules.info.name + ' ' : "";
  return names;
}
std::string linear_aggregators() { return joined(aggregators_with(&AggregatorTraits::linear), " "); }

constexpr const char* kServerTopologies = "parameter_server tree";
constexpr const char* kOneServer = "topology.name = parameter_server";
constexpr const char* kPlainServerOptimizers = "sgd momentum adam yogi adagrad";

void add_split_features(FeatureList& t) {
  const Condition split = stated("split.cut", is_split_learning, "set");
  const Condition dense = !is("split.compression", "top_k") && !is("split.gradient_compression", "top_k");
  t.topic = "Split learning";
  t.feature("no_split", !split);
  t.require_default("split.", "only used with split.cut");

  t.feature("dense_split", dense);
  t.require_default("split.density", "only used with split.compression = top_k");

  t.feature("split_learning", split, {{"split.cut", "conv2"}});
  // First, since the defaults of pipelines would be blamed otherwise.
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
  t.require("sync.mode", "bsp", "with {} rounds are synchronous");
  t.require("topology.name", "parameter_server", "with {} the one server is the edge");
  t.require_declared(Mode::split, "not possible with {}");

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
  const Condition pipeline = stated("pipeline.stages", is_pipelined, "above 1");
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
  t.require_declared(Mode::pipeline, "with {} the stages do not support it");

  t.feature("pipeline_ring", pipeline && is("topology.name", "ring"));
  t.require_declared(Mode::pipeline_ring, "needs a server, and with {} the stages form a ring", kOneServer);

  t.feature("pipedream", is("pipeline.schedule", "pipedream"));
  t.require_default("pipeline.micro_batches", "{} has whole batches in flight", "gpipe or 1f1b");

  t.feature("dense_pipeline",
            !is("pipeline.compression", "top_k") && !is("pipeline.gradient_compression", "top_k"));
  t.require_default("pipeline.density",
                    "only used with pipeline.compression or pipeline.gradient_compression = top_k");
}

void add_topology_features(FeatureList& t) {
  const Condition peers = !is_topology(TopologyKind::server);
  const Condition drops_stragglers =
      is("devices.straggler_slowdown", "1") && is("devices.partial_work", "drop");
  const Condition elastic = !is("topology.min_peers", "0"), one_shard = is("server.shards", "1");
  const std::string alone = "{} has no server that could go on without a peer";
  const std::string unweighed = "{} has no server that could weigh old updates";
  t.topic = "Trees";
  t.feature("tree", is("topology.name", "tree"), {{"topology.name", "tree"}});
  t.require_default("cohort.size", "{} draws a cohort at each of the lowest aggregators", "cohort.fraction");
  t.require_default("cohort.deadline_s", "{} has rounds on several levels, and no deadline for them");
  t.require_default("sync.backup_workers", "{} starts all its aggregators in every round", kOneServer);
  t.require_default("server.start_clients", "{} begins when all its aggregators are there");

  t.topic = "Peers";
  t.feature("peers", peers);
  t.require("server.aggregator", linear_aggregators(), "{} uses all-reduce or gossip in place of a server",
            kOneServer);
  t.require_default("cohort.deadline_s cohort.wait_s server.start_clients devices.dropout", alone,
                    kOneServer);
  t.require_default("sync.backup_workers", "{} waits for every peer", kOneServer);
  t.require("sync.staleness_weight", "constant", unweighed, kOneServer);
  t.require("sync.correction", "none", unweighed, kOneServer);

  t.feature("peers_without_partial_work", peers && drops_stragglers);
  t.require_default("devices.straggler_fraction", alone, kOneServer);

  t.feature("all_reduce", is_topology(TopologyKind::all_reduce), {{"topology.name", "ring"}});
  t.require("compression.down", "none", "{} sends updates only", "compression.up");

  t.feature("no_all_reduce", !is_topology(TopologyKind::all_reduce));
  t.require_default("compression.all_reduce", "{} has no all-reduce among peers",
                    "topology.name = ring or all_to_all");

  t.feature("mpi_all_reduce", is_topology(TopologyKind::library_all_reduce));
  t.require_default("compression.up compression.down", "{} uses MPI's all-reduce of 32-bit floats",
                    "topology.name = ring");

  t.feature("elastic_peers", elastic, {{"topology.name", "ring"}, {"topology.min_peers", "2"}});
  t.require("topology.name", "ring all_to_all", "has no memberships, which {} needs");
  t.require("privacy.placement", "none",
            "with {} a restarted peer may release a round twice, and epsilon counts each round once");

  t.feature("fixed_peers", !elastic);
  t.require_default("server.peers_timeout_s", "only used with topology.min_peers");

  t.feature("no_data_parallel", stated("topology.stuck_timeout_s", is_set("topology.stuck_timeout_s").test,
                                       "set outside data-parallel training"));
  t.require_default("topology.stuck_timeout_s", "only used in data-parallel training");

  t.topic = "Shards";
  t.feature("shards", !one_shard, {{"server.shards", "3"}});
  t.require("topology.name", "parameter_server",
            "{} divides a server's model, but a tree divides the clients, and peers have no server");
  t.exclude("algorithm.name", algorithms_of(&AlgorithmTraits::reports_on_tau),
            "goes back to an earlier model, which no server keeps with {}", "server.shards = 1");

  t.feature("single_server", !is("topology.name", "tree") && one_shard);
  t.require_default("server.id", "only used with topology.name = tree, or server.shards above 1; here {}");

  t.feature("copies", is_set("server.replicas"), {{"server.shards", "3"}, {"server.replicas", "1"}});
  t.require("server.journal", "true", "with {} the copy of shard 0 is its journal");
}

void add_gossip_features(FeatureList& t) {
  const char* const method = "topology.gossip.method";
  const Condition gossip = is_topology(TopologyKind::gossip), gaia = is(method, "gaia");
  const Condition lockstep = has_synchronous_rounds();
  const std::string learners = algorithms_that(
      [](const AlgorithmRules& rules) { return rules.traits.needs == AlgorithmTraits::Needs::neighbours; });
  const std::string async = "sync.mode = async", bsp = "sync.mode = bsp";
  t.topic = "Gossip";
  t.feature("gossip", gossip, {{"topology.name", "gossip"}});
  t.require("compression.up", "none", "{} sends models", "compression.down");

  t.feature("no_gaia", !gaia);
  t.require_default("topology.gossip.significance topology.gossip.max_lead",
                    "only used with topology.gossip.method = gaia");

  t.feature("gaia", gaia);
  t.require_default(
      "compression.down topology.gossip.overlap topology.gossip.probability topology.gossip.weights",
      "{} sends its significant updates to all centres after each round");

  t.feature("synchronous_gaia", gaia && lockstep);
  t.require_default("topology.gossip.max_lead", "in synchronous rounds no centre leads", async);

  t.feature("asynchronous_gaia", gaia && !lockstep);
  t.require_default("run.resume", "with {} no checkpoint has the updates under way", bsp);

  t.feature("gaia_with_momentum", gaia && stated("client.optimizer", has_momentum, "one with momentum"));
  t.require("client.optimizer_state", "reset", "with {} a peer keeps its residual alone");

  t.feature("codistillation", is(method, "codistillation"));
  t.require("algorithm.name", learners, "learns from no other peer, and {} leaves each with its own model");
  t.require_default("topology.gossip.overlap", "with {} a round begins with the neighbours' models", async);

  t.feature("synchronous_gossip", lockstep && gossip);
  t.exclude(method, "go_sgd", "sends at any time, which {} does not allow", async);
  t.require_default("topology.gossip.probability", "synchronous peers exchange in every round", async);

  t.feature("asynchronous_gossip", !lockstep && gossip);
  t.exclude(method, "d_psgd", "mixes synchronously", bsp);
  t.require_default("topology.gossip.overlap", "{} has no rounds in which everybody exchanges", bsp);
}

void add_round_features(FeatureList& t) {
  const Condition server = is_topology(TopologyKind::server);
  const std::string weighing = "sync.mode = async or buffered";
  const std::string draws = "{} draws the cohorts of one server's synchronous rounds";
  const std::string uniform = "cohort.sampler = uniform";
  t.topic = "Rounds and cohorts";
  t.feature("bounded_staleness", is("sync.mode", "bsp ssp"));
  t.require("sync.staleness_weight", "constant", "{} bounds staleness in place of weighing it", weighing);
  t.require("sync.correction", "none", "{} bounds staleness in place of correcting it", weighing);

  t.feature("asynchronous", !has_synchronous_rounds(), {{"sync.mode", "async"}});
  t.require_default("cohort.deadline_s", "{} has no synchronous rounds that a deadline could end");

  t.feature("adaptive_steps", is("sync.local_steps", "adaptive") && server);
  t.require("algorithm.name", algorithms_of(&AlgorithmTraits::reports_on_tau),
            "sends none of the reports that {} needs");

  t.feature("pull_on_request", is("sync.pull", "on_request") && server);
  t.require("algorithm.name", algorithms_of(&AlgorithmTraits::exchanges_on_request),
            "trains the model that it is sent, and {} needs exchanges in between");

  t.feature("special_sampler", !is("cohort.sampler", "uniform"));
  t.require("topology.name", "parameter_server", draws, uniform);
  t.require("sync.mode", "bsp", draws, uniform);

  t.feature("poisson_cohorts", is("cohort.sampler", "poisson"));
  t.require_default("sync.backup_workers", "with {} everybody who was drawn counts", uniform);

  // The rules of these three need the methods' traits or the rounds' phases.
  t.feature("robust_aggregation", is_set("server.aggregator"), {{"server.aggregator", "median"}});

  t.feature("personal_layers", is_set("model.personal"), {{"model.personal", "fc3"}});

  t.feature("client_evaluation", is("server.evaluate", "clients"), {{"server.evaluate", "clients"}});

  t.feature("no_client_evaluation", !is("server.evaluate", "clients"));
  t.require_default("data.client_test", "only used with server.evaluate = clients, but {}");
}

ExampleSettings example_of_noise(const char* placement) {
  return {{"privacy.mechanism", "gaussian"},
          {"privacy.placement", placement},
          {"privacy.clip_norm", "1"},
          {"privacy.noise_multiplier", "1"}};
}

void add_privacy_features(FeatureList& t) {
  const char* const placement = "privacy.placement";
  const Condition noise = has_noise_mechanism();
  const std::string local = "privacy.placement = client";
  t.topic = "Differential privacy";
  t.feature("no_privacy", !noise);
  t.exclude("data.split", "content", "only used with noise; here {}");

  t.feature("client_privacy", is(placement, "client") && noise, example_of_noise("client"));

  t.feature("example_privacy", is(placement, "example") && noise, example_of_noise("example"));

  t.feature("central_privacy", is(placement, "central") && noise, example_of_noise("central"));
  t.require("topology.name", "parameter_server", "with {} one server bounds every update and adds the noise",
            local);
  t.require("sync.mode", "bsp", "with {} a client must count once in each noisy sum", local);
  t.require("server.shards", "1", "with {} the server needs an update's whole norm");
  t.require("server.aggregator", linear_aggregators(), "with {} the noise is for a sum");
  t.require("cohort.min_size", "1", "with {} whether a round had so many would be released without noise");
  t.exclude("compression.up", "auto", "with {} its measurements would be released without noise");

  t.feature("privacy", noise);
  t.require_default("data.shared_fraction", "with {} each example counts for one client");
  t.require("sync.local_steps", "configured", "with {} clients would report gradients without noise");
  t.exclude("algorithm.name", algorithms_of(&AlgorithmTraits::reports_on_tau),
            "with {} clients would report gradients without noise");
  t.exclude("algorithm.name", algorithms_of(&AlgorithmTraits::exchanges_gradients),
            "with {} peers would exchange gradients without noise");
  t.require("cohort.sampler", "uniform poisson",
            "needs the clients' losses, which a private run does not release");

  t.feature("private_tree_or_peers", noise && !is("topology.name", "parameter_server"));
  t.require("sync.mode", "bsp", "with {} the releases of asynchronous peers and trees are not counted",
            kOneServer);
}

void add_secure_sum_features(FeatureList& t) {
  const char* const scheme = "privacy.secure_aggregation";
  const Condition secure = !is(scheme, "none");
  const std::string unsummed = "with {} the root of a tree cannot ask clients";
  t.topic = "Secure aggregation";
  t.feature("plain_sum", !secure);
  t.require_default(
      "privacy.colluding privacy.least_colluding privacy.lost privacy.signed privacy.least_cohort "
      "privacy.sum_bits security.roster security.signing_key",
      "only used with privacy.secure_aggregation = bonawitz or two_servers; here {}");

  t.feature("no_second_server", !is(scheme, "two_servers"));
  t.require_default("security.second_server_key server.second",
                    "only used with privacy.secure_aggregation = two_servers; here {}");

  t.feature("secure_aggregation", secure, {{scheme, "bonawitz"}});
  t.require("topology.name", kServerTopologies, "with {} a server adds the masked updates");
  t.require("server.shards", "1", "with {} one server adds the masked updates");
  t.require("server.aggregator", linear_aggregators(), "with {} the server cannot compare updates");
  t.exclude("privacy.placement", "central", "with {} the server cannot bound each update");
  t.exclude("algorithm.name", algorithms_of(&AlgorithmTraits::reports_on_tau),
            "with {} the server cannot read each client's report on its steps");
  t.require("cohort.sampler", "uniform poisson", "with {} the server learns no client's loss");
  t.require_default("sync.backup_workers", "with {} all who share keys belong to the sum",
                    "a larger cohort with cohort.deadline_s");
  t.require("sync.late", "cancel", "with {} a client at work on an old round holds up the next one's keys");

  t.feature("two_servers", is(scheme, "two_servers"));
  t.require("topology.name", "parameter_server",
            "with {} the second server answers one server once per round",
            "privacy.secure_aggregation = bonawitz");

  t.feature("secure_tree", secure && is("topology.name", "tree"));
  t.exclude("privacy.placement", "central distributed",
            "with {} each aggregator of a tree would read a sum of its own", kOneServer);
  t.require("server.evaluate", "server never", unsummed, kOneServer);
  t.require("data.standardize", "false true", unsummed, "data.mean and data.deviation");
}

void add_compression_features(FeatureList& t) {
  const std::string whole = "compression.down = fp16, bf16 or int8 with compression.down_form = model";
  const Condition differences =
      stated("compression.down", sends_differences, "applied to differences of models");
  const std::string sends = "{} sends differences between models, and ";
  t.topic = "Compression";
  t.feature("compression", !is("compression.up", "none"), {{"compression.up", "int8"}});

  t.feature("automatic_compression", is("compression.up", "auto"));
  t.require("topology.name", "parameter_server", "{} needs one server that times rounds and chooses");
  t.require("sync.mode", "bsp", "{} times synchronous rounds");
  t.require("server.shards", "1", "{} would time an update's parts together");
  t.require("sync.local_steps", "configured", "{} compares rounds with equal numbers of steps");
  t.exclude("compression.error_feedback", "off", "{} goes from method to method by their residual");
  t.exclude("compression.momentum_correction", "on", "{} keeps a residual and nothing else");

  t.feature("whole_models", !differences);
  t.require_default("topology.gossip.consensus_step", "is for models whose differences travel",
                    "compression.down_form = difference");

  t.feature("model_differences", differences, {{"compression.down", "top_k"}});
  t.require("sync.mode", "bsp", sends + "each client would hold a version of its own", whole);
  t.exclude("algorithm.name", "codistillation", sends + "it learns from whole models", whole);
  t.require("topology.gossip.method", "d_psgd", sends + "a peer's neighbours would change", whole);
  t.require("sync.late", "cancel", sends + "a client would hold two of them", whole);
  t.require("quantization.method", "none", sends + "calibration needs whole ones", whole);
}

void add_pruning_features(FeatureList& t) {
  const char* const method = "pruning.method";
  const std::string own_masks = "{} gives each client a mask of its own in each round";
  const std::string no_matrices = "needs matrices, but {} leaves single weights";
  const std::string pruning = "pruning.method = magnitude or filters";
  t.topic = "Pruning";
  t.feature("no_pruning", is(method, "none"));
  t.require_default("pruning.", "not used with {}", pruning);

  t.feature("pruning", is(method, "magnitude filters"), {{method, "magnitude"}});
  t.require("topology.name", "parameter_server", "{} needs one server that sends the mask");
  t.require("sync.mode", "bsp", "{} changes the mask of all clients between two rounds");
  t.require("algorithm.name", "fedavg fedsgd fedprox scaffold fednova feddyn diloco local_sgd",
            "{} needs local steps from the server's newest model");
  t.require("sync.late", "cancel", "{} cannot read an update under an earlier mask");
  t.require("privacy.placement", "none client central example",
            "{} changes the length of updates, on which the epsilon of distributed noise depends");

  t.feature("structured_updates", is(method, "structured_updates"), {{method, "structured_updates"}});
  t.require_default("pruning.start_round pruning.end_round pruning.cuts", "not used with {}", pruning);
  t.require("topology.name", kServerTopologies, "{} needs a server");
  t.require("algorithm.name",
            "fedavg fedsgd fedprox fednova diloco local_sgd downpour fedasync fedbuff dc_asgd",
            "{} needs clients whose update is nothing but their local steps");
  t.require("privacy.secure_aggregation", "none", own_masks);
  t.require("server.aggregator", "mean", own_masks);
  t.require("attack.name", "none label_flip sign_flip gaussian", own_masks);
  t.exclude("compression.up", "powersgd low_rank", no_matrices);

  t.feature("masks", !is(method, "none"));
  t.require("server.shards", "1", "{} needs the whole model at one server");
  t.require("sync.local_steps", "configured", "{} needs a fixed number of local steps");
  t.require("run.device", "cpu", "{} masks the local steps on the CPU only");

  t.feature("pruned_weights", is(method, "magnitude"));
  t.exclude("compression.up compression.down", "powersgd low_rank", no_matrices);

  t.feature("pruned_filters", is(method, "filters"));
  t.require("model.name", "mlp cnn lenet dp_cnn easgd_cnn resnet18",
            "{} needs hidden convolutions or dense layers");
}

void add_training_features(FeatureList& t) {
  const char* const method = "quantization.method";
  const char* const teacher = "distillation.teacher";
  const std::string afterwards = "gossamer export --int8 with public data";
  const std::string calibrate = "quantization.method = calibrate";
  t.topic = "DiLoCo";
  t.feature("diloco", is("algorithm.name", "diloco"));
  t.require_default("algorithm.diloco.", "only gossamer.torch.DistributedDataParallel sends fragments");

  t.topic = "GPUs";
  t.feature("gpu", !is("run.device", "cpu"));
  t.require("algorithm.name", algorithms_of(&AlgorithmTraits::trains_on_device),
            "trains on the CPU only, not with {}");
  t.require("client.optimizer", "sgd", "with {} clients make steps of SGD");
  t.exclude("privacy.placement", "example", "single examples' gradients are clipped on the CPU",
            "run.device = cpu");
  t.require_default("model.file", "a module's constants lie where it was made, which may not be {}",
                    "model.name");

  t.topic = "Distillation";
  // With a checksum, the teacher's host names the missing file.
  t.feature("no_teacher", !is_set(teacher) && !is_set("distillation.teacher_checksum"));
  t.require_default("distillation.", "has no effect unless you give distillation.teacher");

  t.feature("distillation", is_set(teacher), {{teacher, "teacher.pt"}, {"distillation.public", "teacher"}});
  t.require("model.loss", "cross_entropy binary_cross_entropy", "gives no probabilities, which {} compares");
  t.require("run.device", "cpu", "{} takes part in steps on the CPU only");

  t.feature("private_distillation", has_noise_mechanism() && is_set(teacher));
  t.require("distillation.public", "teacher",
            "the epsilon of {} does not count a teacher's knowledge, so it must have learned from public "
            "data only");

  t.feature("public_distillation", is("distillation.public", "data") && is_set(teacher));
  t.require_default("model.initial", "the teacher's guarantee, which {} passes on, does not cover it");

  t.topic = "Quantization";
  t.feature("no_rounded_steps", !is(method, "aware"));
  t.require_default("quantization.warmup_rounds", "not used with {}", "quantization.method = aware");

  t.feature("no_quantization", is(method, "none"));
  t.require_default("quantization.examples", "not used with {}", calibrate + " or aware");

  t.feature("quantization", !is(method, "none"), {{method, "calibrate"}});
  t.require("privacy.mechanism", "none", "{} sends extremes of the clients' data without noise", afterwards);
  t.require("privacy.secure_aggregation", "none", "the ranges of {} are not sums", afterwards);
  t.require_default("model.file", "{} is for built-in models", "PyTorch to quantize the module");

  // Clients read the grid from the model that their steps begin with.
  t.feature("rounded_steps", is(method, "aware"));
  t.require("algorithm.name", "fedavg fedsgd local_sgd diloco fedprox fednova scaffold feddyn",
            "{} needs plain steps from the server's model", calibrate);
  t.require("run.device", "cpu", "{} rounds steps on the CPU only", calibrate);
}

void add_simulated_features(FeatureList& t) {
  const char* const attack = "attack.name";
  t.topic = "Attacks";
  t.feature("no_attack", is(attack, "none"));
  t.require_default("attack.clients", "only used with attack.name");

  t.feature("attack", !is(attack, "none"), {{attack, "sign_flip"}});
  t.exclude("algorithm.name", algorithms_of(&AlgorithmTraits::exchanges_gradients),
            "peers exchange gradients, and {} changes a round's update");

  t.feature("flipped_labels", is(attack, "label_flip"));
  t.exclude("data.target", "number", "{} needs classes to flip", "attack.name = sign_flip");

  t.topic = "Energy";
  t.feature("energy", is("energy.modelled", "true"), {{"energy.modelled", "true"}});
  t.require("topology.name", kServerTopologies, "{} does not model the radio of peers");
  t.require("privacy.mechanism", "none", "the figures of {} reveal who took part with how many examples");
}

// The engine sees only the model that a loop returns, so a promise about the local steps would be false.
void add_loop_features(FeatureList& t) {
  const std::string own = ", which only Gossamer's own training loop supports";
  t.topic = "Your own loop";
  t.feature("foreign_loop", known_to_caller("a loop in Python or C trains"),
            {{"server.tensors_only", "true"}});
  // The algorithm comes first: its presets explain several of the others.
  t.require("algorithm.name",
            algorithms_that([](const AlgorithmRules& rules) { return rules.plain_training; }),
            "changes the local steps" + own);
  t.require("privacy.placement", "none client central distributed",
            "adds its noise inside the local steps" + own);
  t.require_default("privacy.sampling_rate privacy.lot_size privacy.setup_noise",
                    "is for noise inside the local steps" + own);
  t.require_default("topology.min_peers server.peers_timeout_s", "is for peers that may fail" + own);
  t.require_default("topology.stuck_timeout_s", "only used in data-parallel training");
  t.require("server.optimizer", kPlainServerOptimizers, "needs exact gradients and losses" + own);
  t.require("sync.correction", "none mixing", "takes each update for one plain gradient step" + own);
  t.require("sync.local_steps", "configured", "needs reports from inside the local steps" + own);
  t.require("sync.pull", "with_work", "needs clients that train on between exchanges" + own);
  t.require("devices.partial_work", "drop", "cuts the local steps short" + own);
  t.require_default("attack.name attack.clients", "changes the training of some clients" + own);
  t.require("data.standardize", "false true", "measures and scales the clients' examples" + own);
  t.require_default("model.personal", "keeps layers between the rounds of a client" + own);
  t.require_default("quantization.", "needs the values inside the model" + own);
  t.require_default("distillation.", "changes the loss of the local steps" + own);
  t.require_default("pipeline.stages pipeline.cuts", "cuts the model into stages" + own);
  t.require_default("split.cut", "cuts the model between device and edge" + own);
  t.require("run.device", "cpu", "chooses the device of the local steps" + own);
  t.require_declared(Mode::loop | Mode::advice | Mode::built_in,
                     "only Gossamer's own training loop is known to honour it");

  t.feature("foreign_loop_in_fleet", known_to_caller("the run is no simulation"));
  t.require("topology.name", kServerTopologies, "with your own loop, peers work only in a simulation");

  t.feature("foreign_loop_client", known_to_caller("the process is a client"));
  t.require_default("client.processes", "starts processes that train" + own);
  t.require_default("client.standby", "loads the model and the data late" + own);

  t.feature("foreign_loop_server", known_to_caller("the process is a server or a simulation"));
  t.require_declared(Mode::loop | Mode::advice,
                     "only used with built-in models and data, and this process has neither");

  t.feature("foreign_loop_client_without_evaluation", known_to_caller("a client cannot evaluate"));
  t.require("server.evaluate", "server never", "this client evaluates no models");

  t.feature("foreign_loop_server_without_evaluation", known_to_caller("the server cannot evaluate"));
  t.require("server.evaluate", "clients never", "this server cannot run the model");

  t.feature("foreign_loop_without_evaluation", known_to_caller("a simulation cannot evaluate"));
  t.require("server.evaluate", "never", "the loop evaluates no models");
}

void add_data_parallel_features(FeatureList& t) {
  const std::string unused = "not used in data-parallel training",
                    impossible = "not in data-parallel training";
  t.topic = "Data-parallel training";
  t.feature("data_parallel", known_to_caller("the process is a data-parallel peer"),
            {{"algorithm.name", "local_sgd"}});
  t.require_declared(Mode::data_parallel | Mode::peer, unused);
  t.require_default("algorithm.sync_sgd.", unused);
  t.require("topology.name", "ring all_to_all", impossible);
  t.require("algorithm.name", "sync_sgd local_sgd diloco", impossible);
  t.exclude("compression.up", "auto", "needs a server that times the rounds");

  t.feature("data_parallel_gradients", known_to_caller("its algorithm is `sync_sgd`"));
  t.require_default("client.local_steps server.optimizer server.lr",
                    "algorithm.name = sync_sgd all-reduces the gradients of each step",
                    "local_sgd or diloco");

  t.feature("data_parallel_whole", known_to_caller("the peer is made by `data_parallel()`"));
  t.require_default("algorithm.diloco.", "only gossamer.torch.DistributedDataParallel sends fragments");

  t.feature("data_parallel_buckets", known_to_caller("it is made by `DistributedDataParallel`"));
  t.exclude("compression.up", "esgd", "needs the loss, which a backward pass does not show");

  t.feature("rendezvous", known_to_caller("the process is their rendezvous"));
  t.require_declared(Mode::rendezvous, "a setting of the peers, which is not used by a rendezvous");
}

}  // namespace

const std::vector<Feature>& feature_table() {
  static const std::vector<Feature> table = [] {
    FeatureList list;
    add_split_features(list);
    list.when = Checked::after_presets;
    for (const auto add :
         {add_pipeline_features, add_topology_features, add_gossip_features, add_privacy_features,
          add_secure_sum_features, add_round_features, add_compression_features, add_pruning_features,
          add_training_features, add_simulated_features})
      add(list);
    list.when = Checked::by_name;
    add_loop_features(list);
    add_data_parallel_features(list);
    return list.features;
  }();
  return table;
}

}  // namespace gossamer
