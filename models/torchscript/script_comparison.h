#pragma once

#include <functional>
#include <optional>
#include <string>

#include "models/model.h"

namespace gossamer {

// The tensors that one trial pass of a module produced, with names for messages.
struct TrialResults {
  NamedTensors gradients;
  NamedTensors others;  // outputs and buffers
};
using ScriptTrial = std::function<TrialResults(const at::Tensor& features)>;

// Returns the name of a result in which the trials differ by more than rounding explains, and the size of the
// difference. `draw` returns another batch with each call.
std::optional<std::string> find_difference(const ScriptTrial& reference, const ScriptTrial& candidate,
                                           const std::function<at::Tensor()>& draw);

}  // namespace gossamer
