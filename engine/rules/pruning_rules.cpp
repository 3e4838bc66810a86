#include "engine/rules/pruning_rules.h"

#include "compression/compressor.h"
#include "compression/pruning/prunable.h"
#include "core/logging.h"
#include "core/pruning_plan.h"
#include "engine/rules/configuration_checks.h"
#include "server/pruning/mask_choice.h"

namespace gossamer {

void check_pruning(Options& options) {
  const PruningPlan plan = pruning_plan(options);
  refuse_if(plan.prunes() && plan.start_round > plan.end_round, options, "pruning.start_round",
            "expected at most " + with_value(options, "pruning.end_round"));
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
  settle_pruning(options);
}

void check_prunable(const Options& options, const ParameterLayout& layout) {
  const PruningPlan plan = pruning_plan(options);
  if (plan.method == PruningMethod::structured_updates) static_cast<void>(prunable_weights(options, layout));
  if (plan.prunes()) static_cast<void>(make_mask_choice(options, layout));
}

void announce_pruning(const Options& options) {
  if (pruning_plan(options).end_round > options.integer("run.rounds"))
    log_warning(with_value(options, "pruning.end_round") + ": " + with_value(options, "run.rounds") +
                " ends before " + with_value(options, "pruning.sparsity") + " is reached");
}

void announce_unpruned(const Options& options, const RunSummary& summary) {
  const Round end = pruning_plan(options).end_round;
  if (summary.rounds >= end || end > options.integer("run.rounds")) return;
  log_warning("the run has ended after round " + std::to_string(summary.rounds) + ", before " +
              with_value(options, "pruning.end_round") + "; its model has not reached " +
              with_value(options, "pruning.sparsity"));
}

}  // namespace gossamer
