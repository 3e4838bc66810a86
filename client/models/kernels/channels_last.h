#pragma once

#include <ATen/core/Tensor.h>

// Images [examples, channels, height, width] and sequences [examples, channels, steps] whose channels are
// last in memory.
namespace gossamer {

// x.contiguous(ChannelsLast) of an image, and x.contiguous() of any tensor. Between these two layouts they
// take less time than ATen.
at::Tensor channels_last(const at::Tensor& x);
at::Tensor channels_first(const at::Tensor& x);

// An image of floats.
at::Tensor empty_channels_last(at::IntArrayRef sizes);
// A view of an image as [pixels, channels].
at::Tensor pixel_rows(const at::Tensor& x);

}  // namespace gossamer
