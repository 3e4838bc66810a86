#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "client/models/kernels/row_products.h"
#include "core/buffers.h"

namespace gossamer {

// The loops of an LSTM that no BLAS has. Matrices are row-major and dense; widths are multiples of
// kPanelColumns.

// The second factor of products whose first one has few rows, such as a batch of 10: laid out once for many
// of them, where a BLAS would do it each time.
class PackedMatrix {
 public:
  // `values` is [rows, columns], or its transpose.
  void pack(const float* values, std::size_t rows, std::size_t columns, bool transposed);
  // sum [count, columns] += x [count, rows] * matrix.
  void add_product(const float* x, std::size_t count, float* sum) const;

 private:
  std::size_t rows_ = 0, columns_ = 0;
  FloatBuffer panels_;
};

// One step of `count` examples. `gates` [count, 4 * width] has the sums of the input, forget, cell and output
// gates, and becomes what their activations make of them; the others are [count, width].
struct LstmStep {
  std::size_t count, width;
  float* gates;
  const float* cell_before;
  float* cell;
  float* cell_tanh;
  float* hidden;
};
void lstm_forward(const LstmStep& step);

// What lstm_forward() wrote, and the gradients of the loss: of `hidden`, of `cell` (which becomes that of
// `cell_before`), and of the gates' sums.
struct LstmStepBack {
  std::size_t count, width;
  const float* gates;
  const float* cell_before;
  const float* cell_tanh;
  const float* hidden_gradient;
  float* cell_gradient;
  float* sums_gradient;
};
void lstm_backward(const LstmStepBack& step);

}  // namespace gossamer
