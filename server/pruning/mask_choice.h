#pragma once

#include <memory>
#include <span>

#include "core/layout.h"
#include "core/options.h"
#include "core/tensors/mask.h"

namespace gossamer {

// A method of pruning for one layout. Immutable.
class MaskSelector {
 public:
  virtual ~MaskSelector() = default;
  // Clears more flags until the model `values` reaches this sparsity. Never sets a flag.
  virtual void prune_to_sparsity(std::span<const float> values, double sparsity,
                                 Mask::Flags& flags) const = 0;
};

// Requires PruningPlan::prunes(). All three throw ConfigError if the model has nothing to prune.
std::unique_ptr<MaskSelector> make_mask_selector(const Options& options, const ParameterLayout& layout);
std::unique_ptr<MaskSelector> make_magnitude_selector(const Options& options, const ParameterLayout& layout);
std::unique_ptr<MaskSelector> make_filter_selector(const Options& options, const ParameterLayout& layout);

// Clears the flags of the lowest scores until `kept` remain. Among equal scores the later ones go first.
void keep_highest(std::span<const float> scores, std::size_t kept, std::span<std::uint8_t> flags);

}  // namespace gossamer
