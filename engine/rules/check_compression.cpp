// The rules of compression, pruning and quantization.
#include "compression/compressor.h"
#include "compression/model_codec.h"
#include "compression/pruning/prunable.h"
#include "core/settings/pruning_plan.h"
#include "core/settings/run_kind.h"
#include "core/settings/stored_values.h"
#include "core/text/text.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/notices.h"
#include "engine/settings/configuration.h"
#include "peers/means/summed_mean.h"
#include "server/phases/registry.h"
#include "server/pruning/mask_choice.h"
#include "server/tree/edge_aggregator.h"

namespace gossamer {
namespace {

// Checks a tree for compression.down that sends model deltas, whose receivers must all hold the same model.
void check_tree_for_model_deltas(const Options& options, const TreePlan& tree) {
  const std::string chosen =
      setting_with_value(options, "compression.down") + ": sends differences between models, and ";
  std::string mode = "bsp";
  for (std::int64_t j = 0; j < tree.aggregators() && mode == "bsp"; ++j)
    mode = tree_sync_mode(options, tree, tree.aggregator(j));
  if (mode != "bsp")
    refuse(chosen + "with topology.tree.sync = " + mode +
           " each child holds a version of its own; use "
           "compression.down = fp16, bf16 or int8 with compression.down_form = model, or topology.tree.sync "
           "= bsp");
  if (options.flag("run.resume"))
    refuse(
        chosen +
        "the checkpoints of topology.name = tree lack those that its aggregators hold; leave run.resume out");
}

void check_all_reduce_form(const Options& options, const Topology& topology) {
  const char* const key = "compression.all_reduce";
  const std::string& form = options.text(key);
  const Routes routes =
      topology.all_reduce_routes(0, static_cast<int>(options.integer("data.clients"))).back();
  refuse_if((form == "reduce_scatter" && routes.stages.size() <= 1) ||
                (form == "shared_scaler" && routes.chunks == 1),
            options, key,
            setting_with_value(options, "topology.name") +
                " passes no chunks around; use gather, or topology.name = ring");
  refuse_if(form == "shared_factors" && !can_sum_powersgd_factors(options), options, key,
            "needs compression.up = powersgd, without compression.momentum_correction; leave it out");
  if (form != "shared_scaler") return;
  refuse_if(!compresses_with(options, UpdateMethod::terngrad), options, key,
            "only compression.up = terngrad has a scaler to share");
  refuse_if(keeps_state(options), options, key,
            "what is sent follows from all peers' updates, and leaves no residual or velocity with one of "
            "them; use "
            "gather, or leave compression.error_feedback and compression.momentum_correction as they are");
}

// Checks a change of server.shards on resumption. Clients store their compression state per shard, and only a
// state of one float per value, such as a residual, can be divided anew.
void check_resumed_shards(const Options& options) {
  const std::string& now = options.raw("server.shards");
  const std::string before = stored_setting(options, "server.shards").value_or(now);
  if (before == now) return;
  constexpr std::int64_t kSide = 1 << 12;  // large enough for every method
  const ParameterLayout layout({{"weight", {kSide, kSide}, 0, kSide * kSide, TensorRole::parameter}});
  refuse_if(up_compressors().make(options, layout)->state_floats() > layout.size(), options, "server.shards",
            "the clients have stored the state of " + setting_with_value(options, "compression.up") +
                " by shard; resume with server.shards = " + before +
                ", or begin a new run with this one's model as model.initial");
}

}  // namespace

void check_compression(const Options& options, const Topology& topology) {
  check_resumed_shards(options);
  if (topology.kind() == TopologyKind::all_reduce) check_all_reduce_form(options, topology);
  const auto tree =
      sends_differences(options) ? topology.tree_plan(options.integer("data.clients")) : nullptr;
  if (tree) check_tree_for_model_deltas(options, *tree);
  if (keeps_state(options) && options.text("sync.late") == "finish")
    refuse(
        "sync.late = finish: a client that is late would be at two rounds of work, and what compression.up "
        "= " +
        options.text("compression.up") +
        " leaves out of the first belongs into the second; use sync.late = cancel, or a method without "
        "memory: compression.error_feedback = off");
}

void check_pruning(const Options& options) {
  const PruningPlan plan = pruning_plan(options);
  refuse_if(plan.prunes() && plan.start_round > plan.end_round, options, "pruning.start_round",
            "expected at most " + setting_with_value(options, "pruning.end_round"));
  const bool is_own_model = !options.text("model.file").empty() ||
                            !options.text("model.file_checksum").empty() ||
                            options.flag("server.tensors_only");
  refuse_if(plan.method == PruningMethod::filters && is_own_model, options, "pruning.method",
            "needs to know the layer that reads each filter, so a built-in model.name; for a model of your "
            "own use pruning.method = magnitude");
  refuse_if(plan.method == PruningMethod::structured_updates && keeps_state(options), options,
            "compression.up",
            "keeps a residual or momentum, but pruning.method = structured_updates gives each client a mask "
            "of its own in each round; use int8 or qsgd, without compression.error_feedback");
}

void check_prunable(const Options& options, const ParameterLayout& layout) {
  const PruningPlan plan = pruning_plan(options);
  if (plan.method == PruningMethod::structured_updates) static_cast<void>(prunable_weights(options, layout));
  if (plan.prunes()) static_cast<void>(make_mask_selector(options, layout));
}

void check_quantization(const Options& options) {
  if (options.text("quantization.method") != "none")
    check_round_phase(options, "quantization.method", "let gossamer export --int8 measure the ranges");
}

}  // namespace gossamer
