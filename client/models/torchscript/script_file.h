#pragma once

#include <torch/csrc/jit/api/module.h>

#include <istream>
#include <string>

namespace gossamer {

// Loads a file of TorchScript or torch.export to the processor, with the operators of newer_operators.h.
// Throws FileError.
torch::jit::Module load_module(const std::string& path);
// From `bytes`, which stand for that TorchScript file.
torch::jit::Module load_module(const std::string& path, std::istream& bytes);

// Returns false for a state_dict, and for a file that is no archive.
bool is_module_file(const std::string& path);
bool is_torchscript_file(const std::string& path);

}  // namespace gossamer
