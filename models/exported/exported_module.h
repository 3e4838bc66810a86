#pragma once

#include <torch/csrc/jit/api/module.h>

#include <string>

namespace gossamer::exported {

// Loads a torch.export.save() file as a TorchScript module with the same state_dict. Its forward() has all
// the code, with a branch per mode if the file has both, and returns only the prediction. Throws FileError.
torch::jit::Module load_exported_module(const std::string& path);

}  // namespace gossamer::exported
