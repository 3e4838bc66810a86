#pragma once

#include <ATen/core/Tensor.h>

#include <string>
#include <vector>

namespace gossamer {

// A few examples of an added data set, for trial passes. The tensors are undefined until that set has been
// read.
struct DataSample {
  at::Tensor features, labels;      // as a model gets them, with a row per example
  std::vector<at::Tensor> targets;  // the targets of one example, for their shapes and types
};

// Returns the sample of an added data set. For an empty name (a built-in set) it has one undefined target.
DataSample added_dataset_sample(const std::string& dataset);

}  // namespace gossamer
