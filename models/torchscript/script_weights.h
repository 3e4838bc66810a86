#pragma once

#include <torch/csrc/jit/api/module.h>

#include <string>

#include "models/torchscript/script_state.h"

namespace gossamer {

// Implements Model::load_tensors() for a TorchScript module with these tensors, from another such module, a
// state_dict or a safetensors file. The file may lack untrained tensors, except the statistics of norms.
std::vector<std::string> load_module_weights(const std::string& path, const torch::jit::Module& module,
                                             const ScriptState::Tensors& tensors, NewHead head);

}  // namespace gossamer
