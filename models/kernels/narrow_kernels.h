#pragma once

#include <cstddef>

namespace gossamer {

// A dense layer with few outputs, such as the last one of a classifier. OpenBLAS first copies the input into
// its own layout, which takes half as long as such a product.
struct NarrowShape {
  std::size_t rows, inputs, outputs;
};

// Returns whether narrow_forward() suits this shape and this CPU.
bool is_narrow(const NarrowShape& shape);
// y [rows, outputs] = x [rows, inputs] * transposed weight [outputs, inputs] + bias, for any shape.
void narrow_forward(const NarrowShape& shape, const float* x, const float* weight, const float* bias,
                    float* y);

}  // namespace gossamer
