#include "engine/foreign_loop.h"

#include <algorithm>
#include <functional>
#include <map>
#include <sstream>

#include "engine/rules/configuration_checks.h"

namespace gossamer {
namespace {

using Values = std::vector<std::string>;

// A key of which only some values hold for a foreign loop. Accepted values are listed, so that a new method
// is refused until somebody has looked at it.
struct ValueLimit {
  std::string key;
  Values accepted;  // empty: only its default
  std::string why;
  bool clients_only = false;
};

Values plain_algorithms() {
  Values names;
  for (const AlgorithmRules& rules : algorithm_rules()) {
    if (rules.plain_training) names.push_back(rules.info.name);
  }
  return names;
}

// The algorithm comes first: its presets explain several of the others.
const std::vector<ValueLimit>& value_limits() {
  static const std::vector<ValueLimit> limits{
      {"algorithm.name", plain_algorithms(), "changes the local steps"},
      {"privacy.placement",
       {"none", "client", "central", "distributed"},
       "adds its noise inside the local steps"},
      {"privacy.sampling_rate", {}, "is for noise inside the local steps"},
      {"privacy.lot_size", {}, "is for noise inside the local steps"},
      {"privacy.setup_noise", {}, "is for noise inside the local steps"},
      {"topology.name", {"parameter_server", "tree"}, "needs peers, which run the local steps"},
      {"topology.min_peers", {}, "needs peers, which run the local steps"},
      {"server.peers_timeout_s", {}, "needs peers, which run the local steps"},
      {"server.optimizer",
       {"sgd", "momentum", "adam", "yogi", "adagrad"},
       "needs exact gradients and losses"},
      {"sync.correction", {"none", "mixing"}, "takes each update for one plain gradient step"},
      {"sync.local_steps", {"configured"}, "needs reports from inside the local steps"},
      {"sync.pull", {"with_work"}, "needs clients that train on between exchanges"},
      {"devices.partial_work", {"drop"}, "cuts the local steps short"},
      {"attack.name", {"none"}, "changes the training of some clients"},
      {"attack.clients", {}, "changes the training of some clients"},
      {"data.standardize", {"false", "true"}, "measures and scales the clients' examples"},
      {"model.personal", {}, "keeps layers between the rounds of a client"},
      {"quantization.method", {"none"}, "needs the values inside the model"},
      {"quantization.warmup_rounds", {}, "needs the values inside the model"},
      {"quantization.examples", {}, "needs the values inside the model"},
      {"distillation.teacher", {}, "changes the loss of the local steps"},
      {"distillation.teacher_checksum", {}, "changes the loss of the local steps"},
      {"distillation.temperature", {}, "changes the loss of the local steps"},
      {"distillation.weight", {}, "changes the loss of the local steps"},
      {"distillation.public", {}, "changes the loss of the local steps"},
      {"pipeline.stages", {}, "cuts the model into stages"},
      {"pipeline.cuts", {}, "cuts the model into stages"},
      {"split.cut", {}, "cuts the model between device and edge"},
      {"run.device", {"cpu"}, "chooses the device of the local steps"},
      {"client.processes", {}, "starts processes that train", true},
      {"client.standby", {}, "loads the model and the data late", true},
  };
  return limits;
}

using KeyUses = std::map<std::string, ForeignUse, std::less<>>;

// Every key but the methods' own, which follow the key that chooses the method.
KeyUses classify_keys() {
  KeyUses uses;
  const auto add = [&](ForeignUse use, const std::string& section, const std::string& names) {
    const std::string prefix = section + '.';
    std::istringstream words(names);
    for (std::string name; words >> name;) uses.emplace(prefix + name, use);
  };
  using Use = ForeignUse;
  add(Use::honoured, "run",
      "name seed seeds out threads client_state_mb overwrite resume timestamps rounds "
      "target_accuracy patience metric metric_direction target_metric reduce tensorboard eval_every "
      "eval_initial");
  add(Use::honoured, "data", "clients own");
  add(Use::honoured, "model", "initial send out frozen_checksum");
  add(Use::honoured, "client", "id listen state_dir server_timeout_s");
  add(Use::honoured, "server",
      "id tensors_only lr aggregator neighbour_mixing weighting outlier_factor status_listen "
      "start_clients end_clients shards replicas listen connect checkpoint_every journal client_timeout_s "
      "crawl_timeout_s second evaluate_fraction");
  add(Use::honoured, "split", "labels frozen compression gradient_compression density exit_weight");
  add(Use::honoured, "pipeline", "schedule micro_batches compression gradient_compression density");
  add(Use::honoured, "train", "coordinator_trains aggregator_ranks");
  add(Use::honoured, "security", "insecure key_file clients server_key roster signing_key second_server_key");
  add(Use::honoured, "cohort", "sampler fraction size min_size max_failures wait_s deadline_s");
  add(Use::honoured, "sync", "mode staleness_weight");
  add(Use::honoured, "compression",
      "up down down_form skip min_size all_reduce error_feedback momentum_correction momentum "
      "nesterov factor_masking local_clip");
  add(Use::honoured, "pruning", "method sparsity skip start_round end_round cuts");
  add(Use::honoured, "privacy",
      "mechanism clipping clip_norm noise_multiplier target_epsilon delta accountant weight_cap "
      "total_weight insecure_seed repeats not_covered secure_aggregation colluding least_colluding lost "
      "signed least_cohort sum_bits");
  add(Use::honoured, "devices",
      "straggler_fraction straggler_slowdown speed distribution drawn spread shape trace jitter "
      "slow_step_probability slow_step_factor availability availability_period_s dropout");
  add(Use::honoured, "network",
      "up_mbps down_mbps server_mbps latency_ms emulated_latency_ms upper_mbps upper_latency_ms loss");
  add(Use::honoured, "energy",
      "modelled radio capacitance cycles_per_sample ghz up_mw_per_mbps down_mw_per_mbps radio_mw "
      "tail_mw tail_s idle_mw budget_j");
  add(Use::advice, "client",
      "optimizer lr lr_schedule warmup_rounds weight_decay optimizer_state decay_all clip_gradients "
      "class_weights batch_size local_epochs local_steps random_crop random_flip");
  add(Use::built_in, "data",
      "dataset path test_path test_fraction validation_fraction standardize standardize_target "
      "shared_scale checksum split missing fill target classes features partition alpha "
      "shared_fraction client_test mean deviation inputs ignore_index target_shape");
  add(Use::built_in, "model", "name file file_checksum fast_layers arrays loss label_smoothing");
  add(Use::limited, "server", "evaluate");
  for (const ValueLimit& limit : value_limits()) uses.emplace(limit.key, Use::limited);
  return uses;
}

[[noreturn]] void refuse_foreign(const Options& options, const std::string& key, const std::string& why,
                                 const Values& accepted = {}) {
  refuse(key + " = " + options.raw(key) + ": " + why +
         (accepted.empty() ? "; leave it out" : "; use " + key + " = " + enumerated(accepted)));
}

void check_value_limit(const Options& options, const ValueLimit& limit) {
  const bool holds = limit.accepted.empty()
                         ? !options.changed(limit.key)
                         : std::ranges::find(limit.accepted, options.raw(limit.key)) != limit.accepted.end();
  if (holds) return;
  refuse_foreign(options, limit.key, limit.why + ", which only Gossamer's own training loop supports",
                 limit.accepted);
}

void check_simulated_loop(const Options& options, bool evaluates) {
  if (!evaluates && options.text("server.evaluate") != "never")
    refuse_foreign(options, "server.evaluate", "the loop evaluates no models", {"never"});
  if (options.changed("run.seeds"))
    refuse_foreign(options, "run.seeds", "a loop simulates one run at a time, with its run.seed");
}

}  // namespace

std::optional<ForeignUse> foreign_use(const OptionSchema& schema, const OptionSpec& spec) {
  static const KeyUses uses = classify_keys();
  if (const auto found = uses.find(spec.key); found != uses.end()) return found->second;
  if (spec.choosers.empty()) return std::nullopt;
  const auto use = foreign_use(schema, *schema.find(spec.choosers.front()));
  // A refused method takes its keys with it, and the engine honours those of the others.
  return use == ForeignUse::limited ? ForeignUse::honoured : use;
}

void check_foreign_loop(const Options& options, ForeignLoop loop) {
  const bool at_server = loop.side != ForeignLoop::Side::client;
  const bool simulates = loop.side == ForeignLoop::Side::simulation;
  for (const ValueLimit& limit : value_limits()) {
    if (simulates && limit.key == "topology.name") continue;  // simulated peers ask the loop too
    if (!at_server || !limit.clients_only) check_value_limit(options, limit);
  }
  if (at_server && options.text("pruning.method") == "filters")
    refuse_foreign(options, "pruning.method", "needs to know the layer that reads each filter",
                   {"magnitude"});
  if (simulates) {
    check_simulated_loop(options, loop.evaluates);
  } else if (!loop.evaluates && options.text("server.evaluate") == (at_server ? "server" : "clients")) {
    refuse_foreign(options, "server.evaluate",
                   at_server ? "this server cannot run the model" : "this client evaluates no models",
                   {at_server ? "clients" : "server", "never"});
  }
  for (const OptionSpec& spec : options.schema().specs()) {
    if (!options.changed(spec.key)) continue;
    const auto use = foreign_use(options.schema(), spec);
    if (!use) refuse_foreign(options, spec.key, "only Gossamer's own training loop is known to honour it");
    if (at_server && use == ForeignUse::built_in)
      refuse_foreign(options, spec.key,
                     std::string("only used with built-in models and data, and this ") +
                         (simulates ? "simulation" : "server") + " has neither");
  }
}

std::vector<std::string> advisory_keys(const Options& options) {
  std::vector<std::string> keys;
  for (const OptionSpec& spec : options.schema().specs()) {
    const bool applies = spec.choosers.empty() || options.raw(spec.choosers.front()) == spec.method;
    if (applies && foreign_use(options.schema(), spec) == ForeignUse::advice) keys.push_back(spec.key);
  }
  return keys;
}

}  // namespace gossamer
