#pragma once

#include <ATen/core/Tensor.h>

#include <string>

namespace gossamer {

// A target of an added data set, for its shape and type. Undefined until this process has read that set.
at::Tensor first_target_of(const std::string& dataset);

}  // namespace gossamer
