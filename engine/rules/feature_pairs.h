#pragma once

#include <optional>
#include <string>
#include <vector>

#include "core/registry.h"
#include "engine/rules/features.h"

namespace gossamer {

// The result of resolving the example settings of two features together.
struct FeaturePair {
  const Feature* first = nullptr;
  const Feature* second = nullptr;
  std::optional<ExampleSettings> settings{};  // not set if the examples contradict each other
  std::string runs_in{};                      // simulation, zmq, loop or data_parallel
  std::string refusal{};                      // empty if the pair is allowed
};

// Returns each unordered pair of the features that have an example.
std::vector<FeaturePair> feature_pairs();

// Returns the output of `gossamer list --json`: list_as_json(), plus "features" and "pairs".
std::string list_with_features(const OptionSchema& schema, const std::vector<MethodGroup>& groups);

}  // namespace gossamer
