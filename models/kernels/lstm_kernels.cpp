#include "models/kernels/lstm_kernels.h"

#include <algorithm>
#include <cstring>
#include <stdexcept>

#include "models/kernels/product_kernels.h"

#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "models/kernels/lstm_kernels.cpp"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

#include <hwy/contrib/math/math-inl.h>

#include "models/kernels/row_products-inl.h"

HWY_BEFORE_NAMESPACE();
namespace gossamer::HWY_NAMESPACE {
namespace hn = hwy::HWY_NAMESPACE;

// Columns of the first factor per block; they stay in the L1 cache while all panels pass.
inline constexpr std::size_t kDepth = 256;

std::size_t panel_width() { return panel_columns(); }

void add_packed_product(const float* panels, std::size_t rows, std::size_t columns, const float* x,
                        std::size_t count, float* sum) {
  const std::size_t width = panel_columns();
  for (std::size_t k = 0; k < rows; k += kDepth) {
    const std::size_t depth = std::min(kDepth, rows - k);
    for (std::size_t column = 0; column < columns; column += width) {
      add_product_of_all_rows(count, {x + k, rows, 1}, {panels + column * rows + k * width, width}, depth,
                              {sum + column, columns, false});
    }
  }
}

// 1 / (1 + exp(-x)). NaN stays, so that a diverged model shows.
HWY_INLINE RowVector sigmoid(RowVector x) {
  const RowFloats d;
  const auto one = hn::Set(d, 1.0F), most = hn::Set(d, 88.0F);
  const auto power = hn::Exp(d, hn::Min(hn::Neg(x), most));
  return hn::IfThenElse(hn::Eq(x, x), hn::Div(one, hn::Add(one, power)), x);
}
HWY_INLINE RowVector tanh_of(RowVector x) {
  const RowFloats d;
  const auto two = hn::Set(d, 2.0F);
  return hn::MulSub(two, sigmoid(hn::Mul(two, x)), hn::Set(d, 1.0F));
}

void step_forward(const LstmStep& step) {
  const RowFloats d;
  for (std::size_t row = 0; row < step.count; ++row) {
    float* const gates = step.gates + row * 4 * step.width;
    for (std::size_t j = 0; j < step.width; j += hn::Lanes(d)) {
      const std::size_t at = row * step.width + j;
      const auto in = sigmoid(hn::LoadU(d, gates + j));
      const auto forget = sigmoid(hn::LoadU(d, gates + step.width + j));
      const auto fresh = tanh_of(hn::LoadU(d, gates + 2 * step.width + j));
      const auto out = sigmoid(hn::LoadU(d, gates + 3 * step.width + j));
      const auto cell = hn::MulAdd(forget, hn::LoadU(d, step.cell_before + at), hn::Mul(in, fresh));
      const auto squashed = tanh_of(cell);
      hn::StoreU(in, d, gates + j);
      hn::StoreU(forget, d, gates + step.width + j);
      hn::StoreU(fresh, d, gates + 2 * step.width + j);
      hn::StoreU(out, d, gates + 3 * step.width + j);
      hn::StoreU(cell, d, step.cell + at);
      hn::StoreU(squashed, d, step.cell_tanh + at);
      hn::StoreU(hn::Mul(out, squashed), d, step.hidden + at);
    }
  }
}

void step_backward(const LstmStepBack& step) {
  const RowFloats d;
  const auto one = hn::Set(d, 1.0F);
  const auto sigmoid_derivative = [&](RowVector y) { return hn::Mul(y, hn::Sub(one, y)); };
  const auto tanh_derivative = [&](RowVector y) { return hn::NegMulAdd(y, y, one); };
  for (std::size_t row = 0; row < step.count; ++row) {
    const float* const gates = step.gates + row * 4 * step.width;
    float* const sums = step.sums_gradient + row * 4 * step.width;
    for (std::size_t j = 0; j < step.width; j += hn::Lanes(d)) {
      const std::size_t at = row * step.width + j;
      const auto in = hn::LoadU(d, gates + j), forget = hn::LoadU(d, gates + step.width + j);
      const auto fresh = hn::LoadU(d, gates + 2 * step.width + j);
      const auto out = hn::LoadU(d, gates + 3 * step.width + j);
      const auto squashed = hn::LoadU(d, step.cell_tanh + at);
      const auto hidden = hn::LoadU(d, step.hidden_gradient + at);
      const auto cell =
          hn::MulAdd(hn::Mul(hidden, out), tanh_derivative(squashed), hn::LoadU(d, step.cell_gradient + at));
      hn::StoreU(hn::Mul(hn::Mul(cell, fresh), sigmoid_derivative(in)), d, sums + j);
      hn::StoreU(hn::Mul(hn::Mul(cell, hn::LoadU(d, step.cell_before + at)), sigmoid_derivative(forget)), d,
                 sums + step.width + j);
      hn::StoreU(hn::Mul(hn::Mul(cell, in), tanh_derivative(fresh)), d, sums + 2 * step.width + j);
      hn::StoreU(hn::Mul(hn::Mul(hidden, squashed), sigmoid_derivative(out)), d, sums + 3 * step.width + j);
      hn::StoreU(hn::Mul(cell, forget), d, step.cell_gradient + at);
    }
  }
}

}  // namespace gossamer::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace gossamer {

HWY_EXPORT(panel_width);
HWY_EXPORT(add_packed_product);
HWY_EXPORT(step_forward);
HWY_EXPORT(step_backward);

void PackedMatrix::pack(const float* values, std::size_t rows, std::size_t columns, bool transposed) {
  if (columns % kPanelColumns != 0) throw std::logic_error("packed matrix: columns do not fit");
  rows_ = rows;
  columns_ = columns;
  panels_.resize(rows * columns);
  const std::size_t width = HWY_DYNAMIC_DISPATCH(panel_width)();
  if (transposed) {
    for (std::size_t column = 0; column < columns; column += width)
      transpose_matrix({values + column * rows, rows}, width, rows, {panels_.data() + column * rows, width});
    return;
  }
  constexpr std::size_t kPiece = 4;  // floats per copy; every panel's width is a multiple of it
  for (std::size_t column = 0; column < columns; column += width) {
    for (std::size_t row = 0; row < rows; ++row) {
      for (std::size_t i = 0; i < width; i += kPiece) {
        std::memcpy(panels_.data() + column * rows + row * width + i, values + row * columns + column + i,
                    kPiece * sizeof(float));
      }
    }
  }
}

void PackedMatrix::add_product(const float* x, std::size_t count, float* sum) const {
  if (count > 0) HWY_DYNAMIC_DISPATCH(add_packed_product)(panels_.data(), rows_, columns_, x, count, sum);
}

void lstm_forward(const LstmStep& step) { HWY_DYNAMIC_DISPATCH(step_forward)(step); }
void lstm_backward(const LstmStepBack& step) { HWY_DYNAMIC_DISPATCH(step_backward)(step); }

}  // namespace gossamer
#endif
