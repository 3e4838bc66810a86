#pragma once

#include <functional>
#include <span>
#include <string>

#include "client/models/torchscript/script_inputs.h"
#include "client/models/torchscript/script_outputs.h"

namespace gossamer {

struct InputChoice {
  const ScriptInputs* chosen = nullptr;   // among the candidates
  std::string objection;                  // why none is; otherwise a warning, or empty
  const ScriptInputs* running = nullptr;  // if none is chosen: the first on which forward() runs
};

// A module's prediction in evaluation, with the same random numbers each time. Undefined if it has none.
// It may throw anything.
using InputTrial = std::function<at::Tensor(const ScriptInputs& inputs, const at::Tensor& features)>;

// Chooses the first candidate with which the module's prediction fits the labels; `outputs` has then learnt
// its axes.
InputChoice choose_input_form(std::span<const ScriptInputs> candidates, ScriptOutputs& outputs,
                              const InputTrial& predict);

}  // namespace gossamer
