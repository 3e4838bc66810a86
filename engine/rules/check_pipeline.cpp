#include "engine/rules/check_pipeline.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <sstream>

#include "compression/compressor.h"
#include "core/kept_momentum.h"
#include "engine/rules/configuration_checks.h"
#include "pipeline/plan.h"
#include "server/sync/sync_policy.h"

namespace gossamer {
namespace {

using KeySet = std::set<std::string, std::less<>>;

std::vector<std::string> words_in(const std::string& text) {
  std::istringstream stream(text);
  return {std::istream_iterator<std::string>(stream), {}};
}

void add_keys(KeySet& keys, const std::string& section, const std::string& names) {
  const std::string prefix = section + '.';
  for (const std::string& name : words_in(names)) keys.insert(prefix + name);
}

// A method's keys follow the key that chooses it. New keys are refused until somebody has looked at them.
KeySet keys_of_pipelines(bool has_server) {
  KeySet keys;
  add_keys(keys, "pipeline", "stages cuts schedule micro_batches compression gradient_compression density");
  add_keys(keys, "run",
           "name seed seeds out threads overwrite resume timestamps rounds target_accuracy patience metric "
           "metric_direction target_metric tensorboard eval_every");
  add_keys(
      keys, "data",
      "dataset path test_path clients test_fraction validation_fraction standardize standardize_target "
      "checksum split missing fill target classes features partition alpha shared_fraction mean deviation");
  add_keys(keys, "model", "name file file_checksum fast_layers initial loss label_smoothing");
  add_keys(keys, "algorithm", "name");
  add_keys(
      keys, "client",
      "optimizer lr lr_schedule warmup_rounds weight_decay optimizer_state decay_all class_weights "
      "batch_size local_epochs local_steps random_crop random_flip id processes listen server_timeout_s");
  add_keys(keys, "server",
           "evaluate weighting listen connect checkpoint_every client_timeout_s crawl_timeout_s");
  add_keys(keys, "security", "insecure key_file clients server_key");
  add_keys(keys, "devices",
           "speed distribution drawn spread shape trace jitter slow_step_probability slow_step_factor");
  add_keys(keys, "network", "up_mbps down_mbps latency_ms emulated_latency_ms loss");
  if (!has_server) return keys;
  add_keys(keys, "server", "optimizer lr aggregator neighbour_mixing outlier_factor");
  add_keys(keys, "cohort", "fraction size");
  add_keys(keys, "sync", "mode staleness_weight correction");
  add_keys(keys, "compression",
           "up skip min_size error_feedback momentum_correction momentum nesterov factor_masking local_clip");
  return keys;
}

bool is_honoured(const Options& options, const OptionSpec& spec, const KeySet& keys) {
  if (keys.contains(spec.key)) return true;
  // Keys of methods that need more than a round of training.
  for (const char* key : {"sync.backup_workers", "sync.late", "sync.local_steps", "sync.pull", "data.inputs",
                          "data.ignore_index"}) {
    if (spec.key == key) return false;
  }
  return std::ranges::any_of(spec.choosers, [&](const std::string& chooser) {
    return options.raw(chooser) == spec.method && is_honoured(options, *options.schema().find(chooser), keys);
  });
}

void check_pipeline_values(const Options& options, const std::string& chosen) {
  const auto limit = [&](const std::string& key, const std::vector<std::string>& accepted) {
    if (std::ranges::find(accepted, options.raw(key)) != accepted.end()) return;
    refuse(key + " = " + options.raw(key) + ": not possible with " + chosen + "; use " + key + " = " +
           enumerated(accepted));
  };
  limit("algorithm.name",
        words_in("fedavg fedsgd local_sgd sync_sgd diloco downpour dc_asgd fedasync fedbuff"));
  limit("topology.name", {"ring", "parameter_server"});
  limit("server.optimizer", words_in("sgd momentum adam yogi adagrad"));
  limit("server.evaluate", {"server", "never"});
  limit("data.standardize", {"false", "true"});
  const std::string& up = options.text("compression.up");
  if (up == "auto" || up == "adacomp")
    refuse("compression.up = " + up + ": needs whole updates at the server, and with " + chosen +
           " each stage compresses its own part; use another method");
}

void check_own_keys(const Options& options) {
  const auto refuse_if = [&](bool unfit, const std::string& key, const std::string& why) {
    if (unfit) refuse(key + " = " + options.raw(key) + ": " + why);
  };
  const bool is_pipedream = options.text("pipeline.schedule") == "pipedream";
  refuse_if(is_pipedream && options.changed("pipeline.micro_batches"), "pipeline.micro_batches",
            "pipeline.schedule = pipedream has whole batches in flight; leave it out, or use gpipe or 1f1b");
  refuse_if(is_pipedream && options.integer("client.batch_size") == 0, "client.batch_size",
            "pipeline.schedule = pipedream needs several batches in flight; give their size, or use 1f1b");
  refuse_if(options.changed("pipeline.density") && options.text("pipeline.compression") != "top_k" &&
                options.text("pipeline.gradient_compression") != "top_k",
            "pipeline.density",
            "only used with pipeline.compression or pipeline.gradient_compression = top_k");
  constexpr std::int64_t kMostNodes = 4096;
  refuse_if(options.integer("data.clients") > kMostNodes / stage_count(options), "data.clients",
            "with pipeline.stages = " + options.raw("pipeline.stages") +
                " each is a pipeline; expected at most " + std::to_string(kMostNodes / stage_count(options)));
  const Node nodes = PipelinePlan(options).nodes();
  refuse_if(options.integer("client.id") >= nodes, "client.id",
            "stage s of pipeline p has the id p * pipeline.stages + s; expected less than " +
                std::to_string(nodes));
}

}  // namespace

void set_pipeline_defaults(Options& options) {
  if (!is_pipelined(options)) return;
  options.set_default("data.clients", "1");
  if (!options.changed("cohort.size")) options.set_default("cohort.fraction", "1");
  // Stages stand in one rack.
  options.set_default("network.up_mbps", "10000");
  options.set_default("network.down_mbps", "10000");
  options.set_default("network.latency_ms", "0.1");
  const std::vector<std::string> serverless = words_in("fedavg fedsgd local_sgd sync_sgd");
  const bool averages = std::ranges::count(serverless, options.text("algorithm.name")) > 0;
  const bool is_alone = options.integer("data.clients") == 1 && averages;
  options.set_default("topology.name", is_alone ? "ring" : "parameter_server");
  // A round is only an epoch here. set_default() would change the digest of stored runs that give the key.
  if (averages && options.text("sync.mode") == "bsp" && has_momentum(options) &&
      !options.given("client.optimizer_state"))
    options.set("client.optimizer_state", "keep");
}

void check_pipeline(Options& options) {
  if (!is_pipelined(options)) {
    for (const OptionSpec& spec : options.schema().specs()) {
      if (spec.key.starts_with("pipeline.") && options.changed(spec.key))
        refuse(spec.key + " = " + options.raw(spec.key) +
               ": only used with pipeline.stages above 1, or pipeline.cuts");
    }
    return;
  }
  const std::string stages = std::to_string(stage_count(options));
  if (options.changed("pipeline.stages") && options.raw("pipeline.stages") != stages)
    refuse("pipeline.stages = " + options.raw("pipeline.stages") + ": pipeline.cuts = " +
           options.text("pipeline.cuts") + " makes " + stages + "; leave one of them out");
  options.set("pipeline.stages", stages);
  const std::string chosen = "pipeline.stages = " + stages;
  check_pipeline_values(options, chosen);
  const bool has_server = PipelinePlan(options).has_server;
  const KeySet keys = keys_of_pipelines(has_server), with_server = keys_of_pipelines(true);
  for (const OptionSpec& spec : options.schema().specs()) {
    // Presets have set some keys, and a run's own config.ini gives all.
    if (!options.changed(spec.key) || spec.key == "topology.name" || is_honoured(options, spec, keys))
      continue;
    if (spec.key == "cohort.fraction" && options.real(spec.key) == 1) continue;
    refuse(spec.key + " = " + options.raw(spec.key) + ": not possible with " + chosen +
           (is_honoured(options, spec, with_server)
                ? " and topology.name = ring; leave it out, or use topology.name = parameter_server"
                : "; leave it out"));
  }
  check_own_keys(options);
  if (keeps_state(options) && !sync_policies().make(options)->lockstep())
    refuse("compression.up = " + options.text("compression.up") + ": keeps a residual, which with " + chosen +
           " needs sync.mode = bsp; use a method without one, such as fp16 or qsgd");
}

}  // namespace gossamer
