#pragma once

#include <functional>
#include <optional>
#include <string>

#include "core/model.h"

namespace gossamer {

// The results of one trial of a module, by names for a message.
struct TrialResults {
  NamedTensors gradients;
  NamedTensors others;  // outputs and buffers
};
using ScriptTrial = std::function<TrialResults(const at::Tensor& features)>;

// Returns a result in which the trials differ by more than rounding explains, with the size of the
// difference. `draw` returns another batch with each call.
std::optional<std::string> find_difference(const ScriptTrial& reference, const ScriptTrial& candidate,
                                           const std::function<at::Tensor()>& draw);

}  // namespace gossamer
