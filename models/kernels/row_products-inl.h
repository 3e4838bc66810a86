// Matrix products that take a few rows of the first factor at a time, with the second factor in panels.
// Highway compiles this header once per CPU target, with the file that includes it.
#if defined(GOSSAMER_ROW_PRODUCTS_INL_H) == defined(HWY_TARGET_TOGGLE)
#ifdef GOSSAMER_ROW_PRODUCTS_INL_H
#undef GOSSAMER_ROW_PRODUCTS_INL_H
#else
#define GOSSAMER_ROW_PRODUCTS_INL_H
#endif

#include <hwy/highway.h>

#include <cstddef>

#include "models/kernels/row_products.h"

HWY_BEFORE_NAMESPACE();
namespace gossamer::HWY_NAMESPACE {
namespace hn = hwy::HWY_NAMESPACE;

using RowFloats = hn::CappedTag<float, kPanelColumns / 2>;
using RowVector = hn::Vec<RowFloats>;

// The most rows whose sums and operands fit into the registers, for a panel that is two vectors wide.
#if HWY_TARGET <= HWY_AVX3
inline constexpr std::size_t kRowsAtOnce = 12;
#else
inline constexpr std::size_t kRowsAtOnce = 5;
#endif

HWY_INLINE std::size_t panel_columns() { return 2 * hn::Lanes(RowFloats()); }

// The first factor: element (row, k) is values[row * row_step + k * step].
struct RowFactor {
  const float* values;
  std::size_t row_step, step;
};
// A strip of the second factor: rows that are two vectors wide, `step` floats apart.
struct Panel {
  const float* values;
  std::size_t step;
};
struct PanelAccumulator {
  float* values;
  std::size_t step;
  bool fresh;  // overwrite the values instead of adding to them
};

// sum += x * panel over `depth`, for kRows rows.
template <std::size_t kRows>
HWY_INLINE void add_rows_product(RowFactor x, Panel panel, std::size_t depth, PanelAccumulator sum) {
  const RowFloats d;
  const std::size_t lanes = hn::Lanes(d);
  RowVector left[kRows], right[kRows];
  for (std::size_t r = 0; r < kRows; ++r) {
    left[r] = sum.fresh ? hn::Zero(d) : hn::LoadU(d, sum.values + r * sum.step);
    right[r] = sum.fresh ? hn::Zero(d) : hn::LoadU(d, sum.values + r * sum.step + lanes);
  }
  for (std::size_t k = 0; k < depth; ++k, panel.values += panel.step, x.values += x.step) {
    const auto first = hn::LoadU(d, panel.values), second = hn::LoadU(d, panel.values + lanes);
    for (std::size_t r = 0; r < kRows; ++r) {
      const auto value = hn::Set(d, x.values[r * x.row_step]);
      left[r] = hn::MulAdd(value, first, left[r]);
      right[r] = hn::MulAdd(value, second, right[r]);
    }
  }
  for (std::size_t r = 0; r < kRows; ++r) {
    hn::StoreU(left[r], d, sum.values + r * sum.step);
    hn::StoreU(right[r], d, sum.values + r * sum.step + lanes);
  }
}

// Calls add_rows_product() for a row count from 1 to kMost that is known only at run time.
template <std::size_t kMost = kRowsAtOnce>
HWY_INLINE void add_product_of_few_rows(std::size_t rows, RowFactor x, Panel panel, std::size_t depth,
                                        PanelAccumulator sum) {
  if constexpr (kMost > 0) {
    if (rows == kMost) return add_rows_product<kMost>(x, panel, depth, sum);
    add_product_of_few_rows<kMost - 1>(rows, x, panel, depth, sum);
  }
}

// Computes sum += x * panel for any number of rows, in groups of about equal size.
HWY_INLINE void add_product_of_all_rows(std::size_t rows, RowFactor x, Panel panel, std::size_t depth,
                                        PanelAccumulator sum) {
  const std::size_t parts = (rows + kRowsAtOnce - 1) / kRowsAtOnce;
  for (std::size_t part = 0; part < parts; ++part) {
    const std::size_t begin = rows * part / parts, end = rows * (part + 1) / parts;
    add_product_of_few_rows(end - begin, {x.values + begin * x.row_step, x.row_step, x.step}, panel, depth,
                            {sum.values + begin * sum.step, sum.step, sum.fresh});
  }
}

}  // namespace gossamer::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();
#endif
