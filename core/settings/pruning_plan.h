#pragma once

#include <cstdint>

#include "core/options.h"
#include "core/registry.h"
#include "core/types.h"

namespace gossamer {

enum class PruningMethod : std::uint8_t { none, magnitude, filters, structured_updates };

// The keys pruning.* of a resolved configuration.
struct PruningPlan {
  PruningMethod method = PruningMethod::none;
  double sparsity = 0;
  Round start_round = 0;  // the last one that leaves a dense model
  Round end_round = 0;    // the first one that leaves a model with the full sparsity; 0: the initial model
  std::int64_t cuts = 1;

  // Structured updates leave the model dense.
  bool prunes() const noexcept {
    return method == PruningMethod::magnitude || method == PruningMethod::filters;
  }
  // The sparsity of the model that this round leaves. It rises as a cubic, in `cuts` steps (Zhu, Gupta: "To
  // prune, or not to prune: exploring the efficacy of pruning for model compression", 2017).
  double sparsity_after(Round round) const noexcept;
};

// Also for a schema without these keys. end_round is 0 unless the plan prunes.
PruningPlan pruning_plan(const Options& options);

MethodGroup pruning_descriptions();
void add_pruning_options(OptionSchema& schema);
// Sets the schedule's open rounds by run.rounds, so that config.ini has them.
void settle_pruning(Options& options);

}  // namespace gossamer
