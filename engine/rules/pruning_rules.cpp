#include "engine/rules/pruning_rules.h"

#include <algorithm>
#include <string>
#include <vector>

#include "compression/compressor.h"
#include "compression/pruning/prunable.h"
#include "core/logging.h"
#include "core/pruning_plan.h"
#include "engine/rules/configuration_checks.h"
#include "server/pruning/mask_choice.h"

namespace gossamer {
namespace {

std::string pruning_setting(const Options& options, const std::string& key) {
  return key + " = " + options.raw(key);
}

void require_for_pruning(const Options& options, const std::string& key,
                         const std::vector<std::string>& accepted, const std::string& why) {
  if (std::ranges::find(accepted, options.raw(key)) != accepted.end()) return;
  refuse(pruning_setting(options, key) + ": " + pruning_setting(options, "pruning.method") + ' ' + why +
         "; use " + key + " = " + enumerated(accepted));
}

void refuse_unused_pruning_keys(const Options& options, const std::vector<std::string>& keys) {
  for (const std::string& key : keys) {
    if (options.changed(key))
      refuse(pruning_setting(options, key) + ": not used with " + pruning_setting(options, "pruning.method") +
             "; leave it out, or use pruning.method = magnitude or filters");
  }
}

void refuse_matrix_method(const Options& options, const std::string& key) {
  if (options.text(key) != "powersgd" && options.text(key) != "low_rank") return;
  refuse(pruning_setting(options, key) + ": needs matrices, but " +
         pruning_setting(options, "pruning.method") +
         " leaves single weights; use another method, such as int8");
}

void check_pruned_model(const Options& options, const PruningPlan& plan) {
  require_for_pruning(options, "topology.name", {"parameter_server"}, "needs one server that sends the mask");
  require_for_pruning(options, "sync.mode", {"bsp"}, "changes the mask of all clients between two rounds");
  require_for_pruning(options, "algorithm.name",
                      {"fedavg", "fedsgd", "fedprox", "scaffold", "fednova", "feddyn", "diloco", "local_sgd"},
                      "needs local steps from the server's newest model");
  require_for_pruning(options, "sync.late", {"cancel"}, "cannot read an update under an earlier mask");
  require_for_pruning(options, "privacy.placement", {"none", "client", "central", "example"},
                      "changes the length of updates, on which the epsilon of distributed noise depends");
  if (plan.start_round > plan.end_round)
    refuse(pruning_setting(options, "pruning.start_round") + ": expected at most " +
           pruning_setting(options, "pruning.end_round"));
}

void check_pruned_filters(const Options& options) {
  if (!options.text("model.file").empty() || !options.text("model.file_checksum").empty() ||
      options.flag("server.tensors_only"))
    refuse(
        "pruning.method = filters: needs to know the layer that reads each filter, so a built-in model.name; "
        "for a model of your own use pruning.method = magnitude");
  require_for_pruning(options, "model.name", {"mlp", "cnn", "lenet", "dp_cnn", "easgd_cnn", "resnet18"},
                      "needs hidden convolutions or dense layers");
}

void check_structured_updates(const Options& options) {
  refuse_unused_pruning_keys(options, {"pruning.start_round", "pruning.end_round", "pruning.cuts"});
  require_for_pruning(options, "topology.name", {"parameter_server", "tree"}, "needs a server");
  require_for_pruning(options, "algorithm.name",
                      {"fedavg", "fedsgd", "fedprox", "fednova", "diloco", "local_sgd", "downpour",
                       "fedasync", "fedbuff", "dc_asgd"},
                      "needs clients whose update is nothing but their local steps");
  const std::string own_masks = "gives each client a mask of its own in each round";
  require_for_pruning(options, "privacy.secure_aggregation", {"none"}, own_masks);
  require_for_pruning(options, "server.aggregator", {"mean"}, own_masks);
  require_for_pruning(options, "attack.name", {"none", "label_flip", "sign_flip", "gaussian"}, own_masks);
  if (keeps_state(options))
    refuse(pruning_setting(options, "compression.up") +
           ": keeps a residual or momentum, but pruning.method " + "= structured_updates " + own_masks +
           "; use int8 or qsgd, without compression.error_feedback");
}

}  // namespace

void check_pruning(Options& options) {
  const PruningPlan plan = pruning_plan(options);
  if (plan.method == PruningMethod::none) {
    return refuse_unused_pruning_keys(options, {"pruning.sparsity", "pruning.skip", "pruning.start_round",
                                                "pruning.end_round", "pruning.cuts"});
  }
  if (plan.prunes()) {
    check_pruned_model(options, plan);
  } else {
    check_structured_updates(options);
  }
  require_for_pruning(options, "server.shards", {"1"}, "needs the whole model at one server");
  require_for_pruning(options, "sync.local_steps", {"configured"}, "needs a fixed number of local steps");
  require_for_pruning(options, "run.device", {"cpu"}, "masks the local steps on the CPU only");
  if (plan.method == PruningMethod::filters) {
    check_pruned_filters(options);
  } else {
    refuse_matrix_method(options, "compression.up");
    if (plan.prunes()) refuse_matrix_method(options, "compression.down");
  }
  settle_pruning(options);
}

void check_prunable(const Options& options, const ParameterLayout& layout) {
  const PruningPlan plan = pruning_plan(options);
  if (plan.method == PruningMethod::structured_updates) static_cast<void>(prunable_weights(options, layout));
  if (plan.prunes()) static_cast<void>(make_mask_choice(options, layout));
}

void announce_pruning(const Options& options) {
  if (pruning_plan(options).end_round > options.integer("run.rounds"))
    log_warning(pruning_setting(options, "pruning.end_round") + ": " +
                pruning_setting(options, "run.rounds") + " ends before " +
                pruning_setting(options, "pruning.sparsity") + " is reached");
}

void announce_unpruned(const Options& options, const RunSummary& summary) {
  const Round end = pruning_plan(options).end_round;
  if (summary.rounds >= end || end > options.integer("run.rounds")) return;
  log_warning("the run has ended after round " + std::to_string(summary.rounds) + ", before " +
              pruning_setting(options, "pruning.end_round") + "; its model has not reached " +
              pruning_setting(options, "pruning.sparsity"));
}

}  // namespace gossamer
