#pragma once

#include <span>
#include <string>
#include <vector>

#include "core/layout.h"
#include "core/settings/strategy_rules.h"
#include "engine/c/calls.h"

// The edge between a loop's named tensors and the engine's flat floats. All of it throws CallError.
namespace gossamer {

inline constexpr const char* kFrozenChecksumKey = "model.frozen_checksum";

using LoopTensors = std::span<const gossamer_tensor>;
using RunTensors = std::span<const TensorSpec>;

// Whether a loop loads and submits this tensor.
inline bool is_exchanged(const TensorSpec& tensor) {
  return tensor.role != TensorRole::frozen && !is_extra(tensor);
}

// For messages.
std::string text_of(const std::vector<std::int64_t>& shape);

// Without data. Names and shapes point into `run`.
std::vector<gossamer_tensor> views_of(RunTensors run);

// Checks all fields but `data`.
TensorSpec declared_tensor(const gossamer_tensor& tensor);
// A server's model: the loop's tensors in the order of their roles, without the frozen ones.
// A run that `has_extras` needs no parameter.
Parameters declared_model(LoopTensors loop, bool has_extras = false);
// The same tensors, within a role in the order of their names. Their data is not read.
std::vector<TensorSpec> tensors_by_name(LoopTensors loop);
// A client's layout: the run's tensors, all of which the loop has, with the loop's frozen values.
ParameterLayout declared_layout(RunTensors run, LoopTensors loop);

// For kFrozenChecksumKey: over names, shapes, types and bytes, in any order. Empty without frozen tensors.
std::string frozen_checksum(LoopTensors loop);
// Compares it with the run's, if both have one.
void check_frozen(const Options& run, const std::string& checksum);

// The loop's memory for each tensor of the run; empty unless it is_exchanged().
std::vector<std::span<std::byte>> memory_of(RunTensors run, LoopTensors loop);
// The flat vector of the loop's tensors, which are finite.
FloatBuffer values_of(const ParameterLayout& layout, LoopTensors loop);
// Writes all tensors but the frozen ones, or none.
void load_model(RunTensors run, std::span<const float> model, LoopTensors loop);
// The loop's tensors minus those that load_model() has written; 0 for the others.
FloatBuffer difference_to(RunTensors run, std::span<const float> model, LoopTensors loop);

}  // namespace gossamer
