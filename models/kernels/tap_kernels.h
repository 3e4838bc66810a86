#pragma once

#include <cstddef>

namespace gossamer {

// Convolutions of any kernel, stride, padding and dilation as matrix products. A tap is one place of the
// kernel; its product covers the pixels at which it sees no padding, which are few on small maps.
struct TapAxis {
  std::size_t input, kernel, stride, padding, dilation;  // the kernel fits into the padded input

  std::size_t output() const { return (input + 2 * padding - dilation * (kernel - 1) - 1) / stride + 1; }
};

// Images are dense [examples, height, width, channels], with fewer than 2^31 pixels. No extent is 0.
struct TapShape {
  std::size_t examples, in, out;
  TapAxis height, width;
};

// Returns whether more than half of all products of a tap and a pixel see padding.
bool is_mostly_padding(const TapShape& shape);

// Return the size of an arranged weight in floats, and reorder a weight [out, in, height, width] into one.
std::size_t arranged_weight_size(const TapShape& shape);
void arrange_weight(const TapShape& shape, const float* weight, float* arranged);

// Computes the forward pass with an arranged weight. `bias` is null or [out].
void convolve_taps(const TapShape& shape, const float* x, const float* arranged, const float* bias, float* y);
// Compute the gradients of x and of the weight (in its original order) from the gradient of y.
void convolve_taps_back(const TapShape& shape, const float* grad_y, const float* arranged, float* grad_x);
void tap_weight_gradient(const TapShape& shape, const float* x, const float* grad_y, float* grad_weight);

}  // namespace gossamer
