// Han, Pool, Tran, Dally: "Learning both weights and connections for efficient neural networks", NeurIPS
// 2015: the weights of the smallest magnitude are pruned.
#include <algorithm>
#include <cmath>
#include <limits>
#include <vector>

#include "compression/pruning/prunable.h"
#include "server/pruning/mask_choice.h"

namespace gossamer {
namespace {

class MagnitudeSelector final : public MaskSelector {
 public:
  MagnitudeSelector(const Options& options, const ParameterLayout& layout)
      : weights_(prunable_weights(options, layout)),
        by_layer_(options.text("pruning.magnitude.scope") == "layer") {}

  void prune_to_sparsity(std::span<const float> values, double sparsity, Mask::Flags& flags) const override {
    if (!by_layer_) return prune_jointly(weights_, values, sparsity, flags);
    for (const TensorSpec& weight : weights_) prune_jointly({&weight, 1}, values, sparsity, flags);
  }

 private:
  static void prune_jointly(std::span<const TensorSpec> weights, std::span<const float> values,
                            double sparsity, Mask::Flags& flags) {
    std::vector<float> scores;
    Mask::Flags together;
    for (const TensorSpec& weight : weights) {
      const std::size_t begin = scores.size();
      for (std::size_t i = weight.offset; i < weight.offset + weight.size; ++i) {
        scores.push_back(flags[i] != 0 ? std::abs(values[i]) : -1);
        together.push_back(flags[i]);
      }
      // No layer loses all its weights.
      *std::ranges::max_element(std::span(scores).subspan(begin)) = std::numeric_limits<float>::infinity();
    }
    keep_highest(scores, std::max(kept_count(scores.size(), sparsity), weights.size()), together);
    const std::uint8_t* next = together.data();
    for (const TensorSpec& weight : weights) {
      std::copy_n(next, weight.size, flags.data() + weight.offset);
      next += weight.size;
    }
  }

  std::vector<TensorSpec> weights_;
  bool by_layer_;
};

}  // namespace

std::unique_ptr<MaskSelector> make_magnitude_selector(const Options& options, const ParameterLayout& layout) {
  return std::make_unique<MagnitudeSelector>(options, layout);
}

}  // namespace gossamer
