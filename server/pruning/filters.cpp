// Li, Kadav, Durdanovic, Samet, Graf: "Pruning filters for efficient ConvNets", ICLR 2017: the filters with
// the smallest sum of absolute weights are pruned, with their biases and norms and the next layer's inputs. A
// hidden unit of a dense layer counts as a filter.
#include <algorithm>
#include <cmath>
#include <string>
#include <vector>

#include "compression/pruning/prunable.h"
#include "core/error.h"
#include "server/pruning/mask_choice.h"

namespace gossamer {
namespace {

// The tensors that have a part for each filter of one layer.
struct FilterGroup {
  TensorSpec weight;
  std::vector<TensorSpec> vectors;  // bias, and a norm's parameters and statistics
  TensorSpec reader;                // the next layer's weight

  std::size_t filters() const { return static_cast<std::size_t>(weight.shape[0]); }
  bool travels() const { return reader.travels() && std::ranges::all_of(vectors, &TensorSpec::travels); }
};

std::string module_name_of(const TensorSpec& tensor) { return tensor.name.substr(0, tensor.name.rfind('.')); }

// Returns each layer's group. Built-in models list each weight before its bias and norm, and these before the
// next layer. In a residual net only the first convolution of a block has a single reader.
std::vector<FilterGroup> filter_groups(const Options& options, const ParameterLayout& layout) {
  const bool is_residual = options.text("model.name") == "resnet18";
  const std::vector<TensorSpec>& all = layout.tensors();
  std::vector<FilterGroup> groups;
  for (const TensorSpec& weight : prunable_weights(options, layout)) {
    if (is_residual && !weight.name.ends_with(".conv1.weight")) continue;
    const auto behind = std::ranges::find(all, weight.name, &TensorSpec::name) + 1;
    const auto reader = std::find_if(behind, all.end(), [](const TensorSpec& tensor) {
      return tensor.role == TensorRole::parameter && tensor.shape.size() > 1;
    });
    if (reader == all.end()) continue;  // the output layer is not pruned
    FilterGroup group{weight, {}, *reader};
    std::ranges::copy_if(all, std::back_inserter(group.vectors), [&](const TensorSpec& tensor) {
      return tensor.shape.size() == 1 && std::any_of(behind, reader, [&](const TensorSpec& own) {
               return module_name_of(own) == module_name_of(tensor);
             });
    });
    if (group.travels()) groups.push_back(std::move(group));
  }
  return groups;
}

class FilterSelector final : public MaskSelector {
 public:
  FilterSelector(const Options& options, const ParameterLayout& layout)
      : groups_(filter_groups(options, layout)) {
    if (groups_.empty())
      throw ConfigError(
          "pruning.method = filters: no hidden layer is left beside those of pruning.skip and those at or "
          "before model.personal; use pruning.method = magnitude");
  }

  void prune_to_sparsity(std::span<const float> values, double sparsity, Mask::Flags& flags) const override {
    for (const FilterGroup& group : groups_) {
      const std::size_t filters = group.filters(), width = group.weight.size / filters;
      std::vector<float> scores(filters);
      Mask::Flags alive(filters);
      for (std::size_t filter = 0; filter < filters; ++filter) {
        const std::size_t begin = group.weight.offset + filter * width;
        double sum = 0;
        for (std::size_t i = begin; i < begin + width; ++i) {
          sum += std::abs(static_cast<double>(values[i]));
          alive[filter] |= flags[i];
        }
        scores[filter] = static_cast<float>(sum);
      }
      keep_highest(scores, kept_count(filters, sparsity), alive);
      for (std::size_t filter = 0; filter < filters; ++filter) {
        if (alive[filter] == 0) remove(group, filter, flags);
      }
    }
  }

 private:
  static void remove(const FilterGroup& group, std::size_t filter, Mask::Flags& flags) {
    const auto clear_part = [&](std::size_t begin, std::size_t size) {
      const std::size_t part = size / group.filters();
      std::fill_n(flags.data() + begin + filter * part, part, 0);
    };
    clear_part(group.weight.offset, group.weight.size);
    for (const TensorSpec& vector : group.vectors) clear_part(vector.offset, vector.size);
    const std::size_t row = group.reader.size / static_cast<std::size_t>(group.reader.shape[0]);
    for (std::size_t begin = 0; begin < group.reader.size; begin += row)
      clear_part(group.reader.offset + begin, row);
  }

  std::vector<FilterGroup> groups_;
};

}  // namespace

std::unique_ptr<MaskSelector> make_filter_selector(const Options& options, const ParameterLayout& layout) {
  return std::make_unique<FilterSelector>(options, layout);
}

}  // namespace gossamer
