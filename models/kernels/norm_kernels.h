#pragma once

#include <cstddef>
#include <span>

namespace gossamer {

// Batch norm over a matrix [rows, channels], fused with the ReLU after it. Each per-channel array is a span
// of `channels` floats, a multiple of kPanelColumns.

// Computes each channel's mean and biased variance (divided by `rows`).
void channel_moments(const float* x, std::size_t rows, std::span<float> mean, std::span<float> variance);

// y = x * scale + shift, plus `addend` unless null, then negative values to 0 if `relu`. NaN stays.
struct NormOutput {
  std::size_t rows;
  std::span<const float> scale, shift;
  bool relu;
};
void scale_channels(const NormOutput& norm, const float* x, const float* addend, float* y);

// The inputs of the backward pass, which takes two sweeps, because the gradient of each x depends on sums
// over all rows. The ReLU passes the gradient `of_y` only for y above 0.
struct NormGradient {
  std::size_t rows;
  const float* of_y;
  const float* y;  // null without ReLU
  const float* x;
  std::span<const float> mean;
};
// Computes per channel the sum of the gradient, and the sum of its products with x - mean. Writes the
// gradient, masked by the ReLU, to `behind_relu` unless that is null.
void sum_gradients(const NormGradient& gradient, std::span<float> sum, std::span<float> product,
                   float* behind_relu);
// Per-channel coefficients: grad_x = gradient * of_gradient + (x - mean) * of_distance + constant.
struct ChannelFactors {
  std::span<const float> of_gradient, of_distance, constant;
};
void norm_input_gradient(const NormGradient& gradient, const ChannelFactors& factors, float* grad_x);

}  // namespace gossamer
