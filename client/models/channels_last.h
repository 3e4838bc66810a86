#pragma once

#include <ATen/ATen.h>

// Images [examples, channels, height, width] of floats whose channels are last in memory.
namespace gossamer {

inline at::Tensor channels_last(const at::Tensor& x) { return x.contiguous(at::MemoryFormat::ChannelsLast); }

inline at::Tensor empty_channels_last(at::IntArrayRef sizes) {
  return at::empty(sizes, at::kFloat, at::MemoryFormat::ChannelsLast);
}

// A view as [pixels, channels].
inline at::Tensor pixel_rows(const at::Tensor& x) {
  return x.as_strided({x.numel() / x.size(1), x.size(1)}, {x.size(1), 1});
}

}  // namespace gossamer
