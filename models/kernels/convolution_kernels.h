#pragma once

#include <cstddef>

namespace gossamer {

// Convolutions of 3x3 that keep an image's size, with 16 products for each four outputs in place of 36:
// Winograd's minimal filtering (Lavin, Gray: "Fast algorithms for convolutional neural networks", CVPR 2016).
// Images are [examples, height, width, channels], weights [out, in, 3, 3]; all are dense, and `in` and `out`
// multiples of kPanelColumns.
struct ConvolutionShape {
  std::size_t examples, height, width, in, out;
};

void convolve(const ConvolutionShape& shape, const float* x, const float* weight, float* y);
// Compute the gradients of x and of the weight from the gradient of y.
void convolve_back(const ConvolutionShape& shape, const float* grad_y, const float* weight, float* grad_x);
void convolution_weight_gradient(const ConvolutionShape& shape, const float* x, const float* grad_y,
                                 float* grad_weight);

}  // namespace gossamer
