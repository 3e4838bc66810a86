#pragma once

#include <memory>
#include <span>

#include "core/layout.h"
#include "core/options.h"
#include "core/tensors/mask.h"

namespace gossamer {

// A method of pruning for one layout. Immutable.
class MaskChoice {
 public:
  virtual ~MaskChoice() = default;
  // Clears more flags until the model `values` reaches this sparsity. Never sets a flag.
  virtual void cut(std::span<const float> values, double sparsity, Mask::Flags& flags) const = 0;
};

// Requires PruningPlan::prunes(). All three throw ConfigError if the model has nothing to prune.
std::unique_ptr<MaskChoice> make_mask_choice(const Options& options, const ParameterLayout& layout);
std::unique_ptr<MaskChoice> make_magnitude_choice(const Options& options, const ParameterLayout& layout);
std::unique_ptr<MaskChoice> make_filter_choice(const Options& options, const ParameterLayout& layout);

// Clears the flags of the lowest scores until `kept` remain. Among equal scores the later ones go first.
void keep_highest(std::span<const float> scores, std::size_t kept, std::span<std::uint8_t> flags);

}  // namespace gossamer
