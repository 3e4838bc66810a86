#pragma once

#include <cstddef>
#include <span>

namespace gossamer {

// Batch norm over rows of channels, [rows, channels], with the ReLU behind it in the same pass. Whatever is
// one number per channel is a span of `channels` floats, a multiple of kPanelColumns.

// The channels' means, and their variances by the number of rows.
void channel_moments(const float* x, std::size_t rows, std::span<float> mean, std::span<float> variance);

// y = x * scale + shift, plus `addend` unless null, then negative values to 0 if `relu`. NaN stays.
struct NormOutput {
  std::size_t rows;
  std::span<const float> scale, shift;
  bool relu;
};
void scale_channels(const NormOutput& norm, const float* x, const float* addend, float* y);

// The way back, in two passes, because the gradient of each x depends on sums over all rows. The gradient
// behind the ReLU is that of y where y is above 0.
struct NormGradient {
  std::size_t rows;
  const float* of_y;
  const float* y;  // null without ReLU
  const float* x;
  std::span<const float> mean;
};
// Per channel: the sum of the gradient, and that of its products with x - mean. `behind_relu` becomes the
// gradient, unless null.
void sum_gradients(const NormGradient& gradient, std::span<float> sum, std::span<float> product,
                   float* behind_relu);
// grad_x = gradient * factors[0] + (x - mean) * factors[1] + factors[2].
struct ChannelFactors {
  std::span<const float> of_gradient, of_distance, constant;
};
void norm_input_gradient(const NormGradient& gradient, const ChannelFactors& factors, float* grad_x);

}  // namespace gossamer
