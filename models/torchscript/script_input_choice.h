#pragma once

#include <functional>
#include <span>
#include <string>

#include "models/torchscript/script_inputs.h"
#include "models/torchscript/script_outputs.h"

namespace gossamer {

struct InputChoice {
  const ScriptInputs* chosen = nullptr;   // the candidate that fits; null if none does
  std::string objection;                  // why no candidate fits; otherwise a warning, or empty
  const ScriptInputs* running = nullptr;  // if none fits: the first candidate on which forward() runs
};

// Returns a module's prediction in evaluation mode, with the same random numbers each time; undefined if it
// has none. May throw anything.
using InputTrial = std::function<at::Tensor(const ScriptInputs& inputs, const at::Tensor& features)>;

// Chooses the first candidate with which the module's prediction fits the labels, and lets `outputs` learn
// the axes of that prediction.
InputChoice choose_input_form(std::span<const ScriptInputs> candidates, ScriptOutputs& outputs,
                              const InputTrial& predict);

}  // namespace gossamer
