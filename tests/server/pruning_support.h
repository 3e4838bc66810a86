#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/layout.h"
#include "core/rng.h"
#include "engine/settings/configuration.h"

namespace gossamer {

using PruningKeys = std::map<std::string, std::string>;

inline Options pruning_options(const PruningKeys& keys) {
  Options options(full_schema());
  for (const auto& [key, value] : keys) options.set(key, value);
  resolve(options, RunsIn::simulation);
  return options;
}

// Each weight with its bias.
inline std::shared_ptr<const Parameters> random_layers(
    const std::vector<std::pair<std::string, std::vector<std::int64_t>>>& weights) {
  std::vector<TensorSpec> tensors;
  for (const auto& [name, shape] : weights) {
    tensors.push_back({name + ".weight", shape, 0, 0, TensorRole::parameter});
    tensors.push_back({name + ".bias", {shape[0]}, 0, 0, TensorRole::parameter});
  }
  auto layout = std::make_shared<const ParameterLayout>(std::move(tensors));
  FloatBuffer values(layout->size());
  Rng rng(1, Purpose::test);
  for (float& value : values) value = (static_cast<float>(rng.below(1 << 20)) + 0.5F) / (1 << 19) - 1;
  return std::make_shared<const Parameters>(Parameters{std::move(layout), std::move(values)});
}

}  // namespace gossamer
