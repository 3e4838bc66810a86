#pragma once

#include <torch/nn/module.h>

#include <string>

#include "models/model.h"

namespace gossamer {

// The tensors of a module, grouped by role. A tied tensor has a role only under its first name.
struct ModuleTensors {
  explicit ModuleTensors(const torch::nn::Module& module);

  void save(const std::string& path) const;
  // Loads the tensors. With `keeps_local`, refuses a file whose `local` tensors differ. Throws FileError.
  std::vector<std::string> load(const std::string& path, bool keeps_local, NewHead head) const;

  NamedTensors all;
  NamedTensors parameters, frozen, buffers;
  NamedTensors local;  // tensors that are never sent, such as counters and masks
};

inline bool is_batch_counter(const std::string& tensor) { return tensor.ends_with("num_batches_tracked"); }

}  // namespace gossamer
