#pragma once

#include <ATen/core/Tensor.h>

#include <string>
#include <vector>

namespace gossamer {

// A few examples of an added data set, for trials. Its tensors are undefined until this process has read that
// set.
struct DataSample {
  at::Tensor features, labels;      // as a model gets them, with a row per example
  std::vector<at::Tensor> targets;  // one example's, for their shapes and types
};

// A built-in set has one target, and no sample.
DataSample sample_of(const std::string& dataset);

}  // namespace gossamer
