#pragma once

#include <torch/csrc/jit/api/module.h>

#include <istream>
#include <string>

namespace gossamer {

// Loads a TorchScript or torch.export file to the CPU, with the operators of newer_operators.h. Throws
// FileError.
torch::jit::Module load_module(const std::string& path);
// Loads a TorchScript module from `bytes`, which stand in for the file `path`.
torch::jit::Module load_module(const std::string& path, std::istream& bytes);

// Returns whether the file holds a module; false for a state_dict, and for a file that is not an archive.
bool is_module_file(const std::string& path);
bool is_torchscript_file(const std::string& path);

}  // namespace gossamer
