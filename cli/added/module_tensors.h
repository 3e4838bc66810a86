#pragma once

#include <torch/nn/module.h>

#include <string>

#include "core/model.h"

namespace gossamer {

// The tensors of a module by their roles. A tied one has a role under its first name.
struct ModuleTensors {
  explicit ModuleTensors(const torch::nn::Module& module);

  void save(const std::string& path) const;
  // A run `keeps_local` tensors, and refuses a file with others. Throws FileError.
  void load(const std::string& path, bool keeps_local) const;

  NamedTensors all;
  NamedTensors parameters, frozen, buffers;
  NamedTensors local;  // such as counters and masks, which do not travel
};

inline bool counts_batches(const std::string& tensor) { return tensor.ends_with("num_batches_tracked"); }

}  // namespace gossamer
