#pragma once

#include <ATen/core/Tensor.h>

#include <cstdint>

// Images [examples, channels, height, width] and sequences [examples, channels, steps] whose channels are
// last in memory.
namespace gossamer {

// Return x.contiguous(ChannelsLast) of an image, and x.contiguous() of any tensor. They convert between these
// two layouts faster than ATen.
at::Tensor channels_last(const at::Tensor& x);
at::Tensor channels_first(const at::Tensor& x);

// Returns the result of libtorch's batch norm, with a hook on its gradient. For a single image, libtorch 1.13
// misreads a gradient that has its channels last but another stride in the first axis, as behind a transpose.
at::Tensor with_safe_norm_gradient(const at::Tensor& y);

// Returns whether a convolution needs its input's channels first. If they are last and fill no vector
// register, oneDNN's backward pass of a 1 x 1 kernel with a stride writes beyond its buffer.
bool needs_channels_first(const at::Tensor& weight, std::int64_t stride);

// Allocates an uninitialized batch of float images with their channels last.
at::Tensor empty_channels_last(at::IntArrayRef sizes);
// A view of an image as [pixels, channels].
at::Tensor as_pixel_rows(const at::Tensor& x);

}  // namespace gossamer
