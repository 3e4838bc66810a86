#pragma once

#include <optional>
#include <string>
#include <vector>

#include "core/registry.h"
#include "engine/rules/features.h"

namespace gossamer {

// The verdict of the rules on the examples of two features together.
struct FeaturePair {
  const Feature* first = nullptr;
  const Feature* second = nullptr;
  std::optional<ExampleSettings> settings{};  // not set if the examples contradict each other
  std::string runs_in{};                      // simulation, zmq, loop or data_parallel
  std::string refusal{};                      // empty if the pair is allowed
};

// Each pair of the features with an example, once.
std::vector<FeaturePair> feature_pairs();

// `gossamer list --json`: list_as_json(), with "features" and "pairs".
std::string list_with_features(const OptionSchema& schema, const std::vector<MethodGroup>& groups);

}  // namespace gossamer
