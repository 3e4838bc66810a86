#include "compression/pruning/prunable.h"

#include <algorithm>
#include <cmath>
#include <string>

#include "compression/tensor_ways.h"
#include "core/error.h"

namespace gossamer {

std::vector<TensorSpec> prunable_weights(const Options& options, const ParameterLayout& layout) {
  std::vector<TensorSpec> weights;
  std::ranges::copy_if(layout.tensors(), std::back_inserter(weights), [](const TensorSpec& tensor) {
    return tensor.role == TensorRole::parameter && tensor.shape.size() > 1 && tensor.size > 0;
  });
  const std::vector<std::string> skipped = listed_names(options.text("pruning.skip"));
  for (const std::string& word : skipped) {
    if (std::ranges::any_of(weights,
                            [&](const TensorSpec& weight) { return names_tensor(word, weight.name); }))
      continue;
    throw ConfigError("pruning.skip = " + options.text("pruning.skip") + ": " + word +
                      " names no trained weights of the model" +
                      (weights.empty() ? "" : "; expected a name like " + weights.back().name));
  }
  std::erase_if(weights, [&](const TensorSpec& weight) {
    return !weight.travels() || std::ranges::any_of(skipped, [&](const std::string& word) {
      return names_tensor(word, weight.name);
    });
  });
  if (weights.empty())
    throw ConfigError("pruning.method = " + options.text("pruning.method") +
                      ": the model has no parameter with two axes or more outside pruning.skip and "
                      "model.personal; leave it out");
  return weights;
}

std::size_t kept_count(std::size_t size, double sparsity) noexcept {
  return std::max<std::size_t>(
      1, static_cast<std::size_t>(std::round((1 - sparsity) * static_cast<double>(size))));
}

}  // namespace gossamer
