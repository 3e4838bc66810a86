#pragma once

#include <cstddef>
#include <cstdint>

// A 5x5 convolution of stride 1, a max-pool of 2x2 and a ReLU as one layer. At most one of four outputs of
// the convolution gets through pool and ReLU, and the backward pass computes with these alone.
//
// Arrays are dense, in libtorch's order: x [examples, inputs, height, width], weight [outputs, inputs, 5, 5],
// y, its gradient and the winners [examples, outputs, rows(), columns()].
namespace gossamer {

inline constexpr std::size_t kPooledKernel = 5;
// A winner is the position of a pool window's maximum, 0 to 3 row by row, or kNoWinner if the ReLU gave 0.
inline constexpr std::int32_t kNoWinner = 4;

struct PooledShape {
  std::size_t examples, inputs, outputs, height, width, padding;

  std::size_t padded_height() const noexcept { return height + 2 * padding; }
  std::size_t padded_width() const noexcept { return width + 2 * padding; }
  std::size_t rows() const noexcept { return (padded_height() + 1 - kPooledKernel) / 2; }
  std::size_t columns() const noexcept { return (padded_width() + 1 - kPooledKernel) / 2; }
  std::size_t windows() const noexcept { return rows() * columns(); }
  std::size_t image_floats() const noexcept { return inputs * height * width; }
};

struct PooledOutput {
  float* values;
  std::int32_t* winners;  // null if not wanted
};
struct PooledGradient {
  const float* values;
  const std::int32_t* winners;
};

void pooled_forward(const PooledShape& shape, const float* x, const float* weight, const float* bias,
                    PooledOutput y);
void pooled_weight_gradient(const PooledShape& shape, const float* x, PooledGradient grad_y,
                            float* grad_weight, float* grad_bias);
void pooled_input_gradient(const PooledShape& shape, const float* weight, PooledGradient grad_y,
                           float* grad_x);

}  // namespace gossamer
