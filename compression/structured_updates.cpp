#include "compression/structured_updates.h"

#include <algorithm>
#include <utility>

#include "compression/pruning/packed_compressor.h"
#include "compression/pruning/packing.h"
#include "compression/pruning/prunable.h"
#include "core/settings/pruning_plan.h"

namespace gossamer {
namespace {

// Draws a new mask for each message, whose tag is the mask's seed.
class RandomMaskCompressor final : public PackedCompressor {
 public:
  RandomMaskCompressor(const Options& options, const ParameterLayout& layout, RandomMasks masks)
      : PackedCompressor(options, *Packing(layout, std::make_shared<const Mask>(masks.draw(0))).layout()),
        masks_(std::move(masks)) {}

 private:
  std::uint64_t next_mask_tag(Rng& rng) const override { return rng.bits64(); }
  std::shared_ptr<const Mask> mask_of(std::uint64_t tag) const override {
    return std::make_shared<const Mask>(masks_.draw(tag));
  }

  RandomMasks masks_;
};

}  // namespace

RandomMasks::RandomMasks(const Options& options, const ParameterLayout& layout)
    : weights_(prunable_weights(options, layout)),
      floats_(layout.size()),
      sparsity_(pruning_plan(options).sparsity) {}

// Draws the kept values by Floyd's sampling algorithm.
Mask RandomMasks::draw(std::uint64_t seed) const {
  Rng rng(seed, Purpose::update_mask);
  Mask::Flags flags(floats_, 1);
  for (const TensorSpec& weight : weights_) {
    const auto own = std::span(flags).subspan(weight.offset, weight.size);
    std::ranges::fill(own, 0);
    for (std::size_t last = own.size() - kept_count(own.size(), sparsity_); last < own.size(); ++last) {
      const std::size_t drawn = rng.below(last + 1);
      own[own[drawn] != 0 ? last : drawn] = 1;
    }
  }
  return Mask(std::move(flags));
}

std::unique_ptr<Compressor> make_update_compressor(const Options& options, const ParameterLayout& layout) {
  if (pruning_plan(options).method != PruningMethod::structured_updates)
    return up_compressors().make(options, layout);
  return std::make_unique<RandomMaskCompressor>(options, layout, RandomMasks(options, layout));
}

}  // namespace gossamer
