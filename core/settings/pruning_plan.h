#pragma once

#include <cstdint>

#include "core/options.h"
#include "core/registry.h"
#include "core/types.h"

namespace gossamer {

enum class PruningMethod : std::uint8_t { none, magnitude, filters, structured_updates };

// The pruning.* settings of a resolved configuration.
struct PruningPlan {
  PruningMethod method = PruningMethod::none;
  double sparsity = 0;
  Round start_round = 0;  // the last round that ends with a dense model
  Round end_round = 0;    // the first round that ends at the full sparsity; 0: the initial model has it
  std::int64_t cuts = 1;

  // Returns whether the model becomes sparse. Structured updates leave it dense.
  bool prunes() const noexcept {
    return method == PruningMethod::magnitude || method == PruningMethod::filters;
  }
  // Returns the model's sparsity after this round. It rises as a cubic, in `cuts` steps (Zhu, Gupta: "To
  // prune, or not to prune: exploring the efficacy of pruning for model compression", 2017).
  double sparsity_after(Round round) const noexcept;
};

// Reads the pruning.* settings, which the schema may lack. end_round is 0 unless the plan prunes.
PruningPlan pruning_plan(const Options& options);

MethodGroup pruning_method_group();
void add_pruning_options(OptionSchema& schema);

}  // namespace gossamer
