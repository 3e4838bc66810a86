#pragma once

#include <ATen/core/Tensor.h>

#include <cstdint>

namespace gossamer {

struct GroupNorm {
  at::Tensor scale, shift;  // [channels], contiguous
  std::int64_t groups;      // must divide the number of channels
  double epsilon;
  bool relu;  // apply a ReLU after the norm
};

// group_norm() as one node of autograd, for floats [examples, channels, height, width] in host memory with a
// multiple of kPanelColumns channels. The result has its channels last.
at::Tensor normalise_groups(const at::Tensor& x, const GroupNorm& norm);

}  // namespace gossamer
