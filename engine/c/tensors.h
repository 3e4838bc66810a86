#pragma once

#include <span>
#include <string>
#include <vector>

#include "core/layout.h"
#include "core/settings/strategy_rules.h"
#include "engine/c/calls.h"

// Converts between a loop's named tensors and the engine's flat vector. All functions throw CallError.
namespace gossamer {

inline constexpr const char* kFrozenChecksumKey = "model.frozen_checksum";

using LoopTensors = std::span<const gossamer_tensor>;
using RunTensors = std::span<const TensorSpec>;

// Returns whether a loop loads and submits this tensor.
inline bool is_exchanged(const TensorSpec& tensor) {
  return tensor.role != TensorRole::frozen && !is_extra(tensor);
}

// Formats a shape for error messages.
std::string to_message_text(const std::vector<std::int64_t>& shape);

// Returns the run's tensors as gossamer_tensor, without data. Names and shapes point into `run`.
std::vector<gossamer_tensor> c_tensor_views(RunTensors run);

// Validates all fields but `data`, and converts them to a TensorSpec.
TensorSpec declared_tensor(const gossamer_tensor& tensor);
// Returns a server's model: the loop's tensors sorted by role, without the frozen ones. With `has_extras` the
// model need not have a parameter.
Parameters declared_model(LoopTensors loop, bool has_extras = false);
// Returns the tensors of declared_model(), sorted by name within each role. Their data is not read.
std::vector<TensorSpec> tensors_by_name(LoopTensors loop);
// Returns a client's layout: the run's tensors, all of which the loop must have, with its frozen values.
ParameterLayout declared_layout(RunTensors run, LoopTensors loop);

// Returns the value of kFrozenChecksumKey: a checksum of the frozen tensors' names, shapes, types and bytes,
// independent of their order. Empty without frozen tensors.
// `with_unused` counts PEFT's replaced modules too, as the files of version 0.4.0 do.
std::string frozen_checksum(LoopTensors loop, bool with_unused = false);
// Compares the loop's frozen_checksum() with the run's, unless either is empty. Returns the run's from now
// on.
std::string check_frozen_checksum(const std::string& theirs, LoopTensors loop);

// Returns the loop's memory for each tensor of the run; empty unless the tensor is_exchanged().
std::vector<std::span<std::byte>> loop_tensor_memory(RunTensors run, LoopTensors loop);
// Returns the loop's tensors as one flat vector. All values must be finite.
FloatBuffer flatten_loop_tensors(const ParameterLayout& layout, LoopTensors loop);
// Copies `model` into the loop's tensors, except the frozen ones. After an error nothing is written.
void load_model(RunTensors run, std::span<const float> model, LoopTensors loop);
// Returns the loop's tensors minus the values that load_model() wrote; 0 for tensors that are not exchanged.
FloatBuffer loop_minus_model(RunTensors run, std::span<const float> model, LoopTensors loop);

}  // namespace gossamer
