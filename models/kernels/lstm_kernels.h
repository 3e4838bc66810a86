#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "core/buffers.h"
#include "models/kernels/row_products.h"

namespace gossamer {

// The LSTM kernels that BLAS lacks. Matrices are row-major and contiguous; widths are multiples of
// kPanelColumns.

// A matrix packed once as the right factor of many products with few rows, such as a batch of 10. BLAS would
// pack it again for each product.
class PackedMatrix {
 public:
  // Packs `values`, which is [rows, columns], or its transpose if `transposed`.
  void pack(const float* values, std::size_t rows, std::size_t columns, bool transposed);
  // sum [count, columns] += x [count, rows] * matrix.
  void add_product(const float* x, std::size_t count, float* sum) const;

 private:
  std::size_t rows_ = 0, columns_ = 0;
  FloatBuffer panels_;
};

// The arrays of one LSTM time step for `count` examples. `gates` [count, 4 * width] has the pre-activations
// of the input, forget, cell and output gates, which are activated in place. The others are [count, width].
struct LstmStep {
  std::size_t count, width;
  float* gates;
  const float* cell_before;
  float* cell;
  float* cell_tanh;
  float* hidden;
};
void lstm_forward(const LstmStep& step);

// The arrays of one backward step: the outputs of lstm_forward(), and the loss's gradients for `hidden`, for
// `cell` (overwritten with that for `cell_before`), and for the gates' pre-activations.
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
