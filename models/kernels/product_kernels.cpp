// Blocked as in Goto, van de Geijn: "Anatomy of high-performance matrix multiplication", TOMS 2008. A block
// of the right factor is packed and stays in the second cache; rows of the left factor are read in place.
#include "models/kernels/product_kernels.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "core/buffers.h"

#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "models/kernels/product_kernels.cpp"
#include <hwy/cache_control.h>
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

#include "models/kernels/row_products-inl.h"

HWY_BEFORE_NAMESPACE();
namespace gossamer::HWY_NAMESPACE {

inline constexpr bool kHasAvx512 = HWY_TARGET <= HWY_AVX3;
// A strip's rows and a panel's vectors, chosen so that their sums fill the registers.
inline constexpr std::size_t kStripRows = 6, kPanelVectors = kHasAvx512 ? 4 : 2;
inline constexpr std::size_t kProductLanes = hn::MaxLanes(RowFloats()),
                             kProductPanel = kPanelVectors * kProductLanes;
inline constexpr std::size_t kBlockDepth = kHasAvx512 ? 384 : 256,
                             kBlockFloats = kHasAvx512 ? 147'456 : 53'248;
inline constexpr std::size_t kBlockRows = 48, kStepsAhead = 4;

HWY_INLINE std::size_t parts_of(std::size_t whole, std::size_t part) { return (whole + part - 1) / part; }

// Cache lines that later strips need. They are prefetched between the multiplications, since a burst would
// stall the core.
struct PrefetchQueue {
  void add(const float* from, std::size_t count) {
    const std::size_t added = std::min(parts_of(count, 16), lines.size() - end);
    for (std::size_t i = 0; i < added; ++i) lines[end + i] = from + 16 * i;
    end += added;
  }

  std::array<const float*, 384> lines;
  std::size_t next = 0, end = 0;
};

// Rows of the left factor and of the result. Rows beyond `count` repeat the last one.
struct RowStrip {
  std::array<const float*, kStripRows> left;
  std::array<float*, kStripRows> result;
  std::size_t count, step, depth;
  float keep, factor;
  const float* bias;  // added to the product, or null; requires keep = 0
  PrefetchQueue* prefetches;
};

// Stores the end of a result row that does not fill a vector.
HWY_NOINLINE void store_row_tail(const RowStrip& strip, RowVector sums, std::size_t column, std::size_t width,
                                 float* to) {
  const RowFloats d;
  float lanes[kProductLanes] = {};
  if (strip.keep != 0 || strip.bias != nullptr) {
    for (std::size_t i = 0; i < width; ++i)
      lanes[i] = strip.keep != 0 ? strip.keep * to[column + i] : strip.bias[column + i];
  }
  hn::StoreU(hn::MulAdd(hn::Set(d, strip.factor), sums, hn::LoadU(d, lanes)), d, lanes);
  for (std::size_t i = 0; i < width; ++i) to[column + i] = lanes[i];
}

template <std::size_t kRows, std::size_t kVectors>
HWY_INLINE void add_outer_product(const RowStrip& strip, std::size_t k, const float* panel,
                                  RowVector (&sums)[kRows][kVectors]) {
  const RowFloats d;
  RowVector right[kVectors];
  for (std::size_t v = 0; v < kVectors; ++v) right[v] = hn::Load(d, panel + v * kProductLanes);
  for (std::size_t r = 0; r < kRows; ++r) {
    const auto left = hn::Set(d, strip.left[r][k]);
    for (std::size_t v = 0; v < kVectors; ++v) sums[r][v] = hn::MulAdd(left, right[v], sums[r][v]);
    if (kVectors > 2 && r < kVectors) hwy::Prefetch(panel + (kStepsAhead * kVectors + r) * kProductLanes);
  }
}

template <std::size_t kRows, std::size_t kVectors, bool kWhole>
HWY_INLINE void multiply_tile(const RowStrip& strip, const float* panel, std::size_t column,
                              std::size_t columns) {
  const RowFloats d;
  constexpr std::size_t kWidth = kVectors * kProductLanes;
  RowVector sums[kRows][kVectors];
  const std::size_t ahead = std::min(column + 3 * kProductPanel, columns) - 1;
  for (std::size_t r = 0; r < kRows; ++r) {
    if (!kHasAvx512 || kVectors < kPanelVectors) hwy::Prefetch(strip.result[r] + ahead);
    for (std::size_t v = 0; v < kVectors; ++v) sums[r][v] = hn::Zero(d);
  }
  const std::size_t step = strip.step, end = strip.depth * step;
  std::size_t k = 0;
  if constexpr (kHasAvx512 && kRows == kStripRows && kVectors == kPanelVectors && kWhole) {
    PrefetchQueue& queue = *strip.prefetches;
    const float* const* line = queue.lines.data() + queue.next;
    queue.next = std::min(queue.end, queue.next + strip.depth / 4);
    for (const float* const* const last = queue.lines.data() + queue.next; line != last; ++line) {
      __builtin_prefetch(*line, 0, 2);
#pragma GCC unroll 4
      for (int i = 0; i < 4; ++i, k += step, panel += kWidth) add_outer_product(strip, k, panel, sums);
    }
  }
#pragma GCC unroll 2
  for (; k != end; k += step, panel += kWidth) add_outer_product(strip, k, panel, sums);
  const auto factor = hn::Set(d, strip.factor);
  // Stores the sums. The last row is skipped if it only repeats the one before.
  const auto finish = [&](std::size_t vectors, const auto& start) HWY_ATTR {
#pragma GCC unroll 8
    for (std::size_t r = 0; r < kRows; ++r) {
      if (r + 1 == kRows && r == strip.count) break;
      float* const to = strip.result[r] + column;
      for (std::size_t v = 0; v < kVectors; ++v) {
        if (v < vectors)
          hn::StoreU(hn::MulAdd(factor, sums[r][v], start(to, v * kProductLanes)), d, to + v * kProductLanes);
      }
    }
  };
  const std::size_t whole = kWhole ? kVectors : kVectors - 1;
  if (strip.keep != 0) {
    const auto keep = hn::Set(d, strip.keep);
    finish(whole,
           [&](const float* to, std::size_t at) HWY_ATTR { return hn::Mul(keep, hn::LoadU(d, to + at)); });
  } else if (const float* const bias = strip.bias; bias != nullptr) {
    finish(whole, [&](const float*, std::size_t at) HWY_ATTR { return hn::LoadU(d, bias + column + at); });
  } else {
    finish(whole, [&](const float*, std::size_t) HWY_ATTR { return hn::Zero(d); });
  }
  if constexpr (!kWhole) {
    RowVector last[kRows];
    for (std::size_t r = 0; r < kRows; ++r) last[r] = sums[r][whole];
    for (std::size_t r = 0; r < strip.count; ++r)
      store_row_tail(strip, last[r], column + whole * kProductLanes, columns - column - whole * kProductLanes,
                     strip.result[r]);
  }
}

// Returns the floats between panels. One spare line keeps them from competing for the same cache sets.
HWY_INLINE std::size_t panel_stride(std::size_t depth) { return (depth + 1) * kProductPanel; }

// Multiplies a strip by the last columns, which do not fill a panel.
template <std::size_t kRows, std::size_t kVectors = kPanelVectors>
HWY_NOINLINE void multiply_last_columns(const RowStrip& strip, const float* panel, std::size_t column,
                                        std::size_t columns) {
  const std::size_t rest = columns - column;
  if (kVectors < kPanelVectors && rest == kVectors * kProductLanes) {
    multiply_tile<kRows, kVectors, true>(strip, panel, column, columns);
  } else if (rest > (kVectors - 1) * kProductLanes) {
    multiply_tile<kRows, kVectors, false>(strip, panel, column, columns);
  } else if constexpr (kVectors > 1) {
    multiply_last_columns<kRows, kVectors - 1>(strip, panel, column, columns);
  }
}

template <std::size_t kRows = kStripRows>
HWY_NOINLINE void multiply_strip(const RowStrip& strip, const float* panels, std::size_t columns) {
  if constexpr (kRows > 2) {
    if (strip.count <= kRows - 2) return multiply_strip<kRows - 2>(strip, panels, columns);
  }
  std::size_t column = 0;
  for (; column + kProductPanel <= columns; column += kProductPanel, panels += panel_stride(strip.depth))
    multiply_tile<kRows, kPanelVectors, true>(strip, panels, column, columns);
  if (column < columns) multiply_last_columns<kRows>(strip, panels, column, columns);
}

// Transposes four lines of `length` floats into the first four floats of to[0] .. to[length - 1].
HWY_INLINE void transpose_four_lines(const std::array<const float*, 4>& from, std::size_t length,
                                     MatrixLines<float> to) {
  const hn::Full128<float> d;
  const hn::Full128<std::uint64_t> pairs;
  std::size_t i = 0;
  for (; i + 4 <= length; i += 4) {
    const auto a = hn::LoadU(d, from[0] + i), b = hn::LoadU(d, from[1] + i);
    const auto c = hn::LoadU(d, from[2] + i), e = hn::LoadU(d, from[3] + i);
    const auto low_ab = hn::BitCast(pairs, hn::InterleaveLower(d, a, b));
    const auto low_ce = hn::BitCast(pairs, hn::InterleaveLower(d, c, e));
    const auto high_ab = hn::BitCast(pairs, hn::InterleaveUpper(d, a, b));
    const auto high_ce = hn::BitCast(pairs, hn::InterleaveUpper(d, c, e));
    hn::StoreU(hn::BitCast(d, hn::InterleaveLower(pairs, low_ab, low_ce)), d, to[i]);
    hn::StoreU(hn::BitCast(d, hn::InterleaveUpper(pairs, low_ab, low_ce)), d, to[i + 1]);
    hn::StoreU(hn::BitCast(d, hn::InterleaveLower(pairs, high_ab, high_ce)), d, to[i + 2]);
    hn::StoreU(hn::BitCast(d, hn::InterleaveUpper(pairs, high_ab, high_ce)), d, to[i + 3]);
  }
  for (; i < length; ++i) {
    for (std::size_t j = 0; j < 4; ++j) to[i][j] = from[j][i];
  }
}

// Returns the submatrix that begins at line `line`, and at float `offset` of each line.
template <class Float>
HWY_INLINE MatrixLines<Float> submatrix(MatrixLines<Float> all, std::size_t line, std::size_t offset) {
  if (all.picked == nullptr) return {all[line] + offset, all.step};
  return {all.values + offset, all.step, all.picked + line};
}

HWY_INLINE void transpose_block(MatrixLines<const float> from, std::size_t rows, std::size_t columns,
                                MatrixLines<float> to) {
  std::size_t row = 0;
  for (; row + 4 <= rows; row += 4)
    transpose_four_lines({from[row], from[row + 1], from[row + 2], from[row + 3]}, columns,
                         submatrix(to, 0, row));
  for (; row < rows; ++row) {
    for (std::size_t column = 0; column < columns; ++column) to[column][row] = from[row][column];
  }
}

void transpose_lines(MatrixLines<const float> from, std::size_t rows, std::size_t columns,
                     MatrixLines<float> to) {
  constexpr std::size_t kSide = 64;
  for (std::size_t row = 0; row < rows; row += kSide) {
    for (std::size_t column = 0; column < columns; column += kSide) {
      transpose_block(submatrix(from, row, column), std::min(kSide, rows - row),
                      std::min(kSide, columns - column), submatrix(to, column, row));
    }
  }
}

// The prefetch distance in lines. Lines that are far apart are too short for the CPU's own prefetching.
inline constexpr std::size_t kLinesAhead = 8;
HWY_INLINE void prefetch_floats(const float* from, std::size_t count) {
  for (std::size_t i = 0; i < count; i += 16) hwy::Prefetch(from + i);
  hwy::Prefetch(from + count - 1);
}

struct ProductBlock {
  std::size_t first, depth;  // the block's range along the summed axis
  std::size_t column, columns;
};

// Transposes up to kProductPanel of `lines` lines into a panel, in squares that are at most a cache line
// wide, and prefetches the lines of the next squares.
HWY_INLINE void transpose_panel(MatrixLines<const float> from, std::size_t lines, std::size_t depth,
                                MatrixLines<float> panel) {
  constexpr std::size_t kSide = std::min<std::size_t>(16, kProductPanel);
  for (std::size_t line = 0; line < std::min(kProductPanel, lines); line += kSide) {
    for (std::size_t k = 0; k < depth; k += kSide) {
      for (std::size_t next = line + kSide; next < std::min(line + 2 * kSide, lines); ++next)
        __builtin_prefetch(from[next] + k, 0, 2);
      transpose_block(submatrix(from, line, k), std::min(kSide, lines - line), std::min(kSide, depth - k),
                      submatrix(panel, k, line));
    }
  }
}

// Packs a block of the right factor as [panel][depth][kProductPanel]. The last panel's vectors are 0-padded.
void pack_right_factor(const ProductFactor& right, const ProductBlock& block, float* panels) {
  const std::size_t step = panel_stride(block.depth), whole = block.columns / kProductPanel;
  const std::size_t rest = block.columns % kProductPanel,
                    last_width = parts_of(rest, kProductLanes) * kProductLanes;
  float* const last = panels + whole * step;
  if (rest != last_width) std::fill_n(last, block.depth * last_width, 0.0F);
  if (right.transposed) {
    for (std::size_t column = 0; column < block.columns; column += kProductPanel, panels += step) {
      transpose_panel(submatrix(right.lines, block.column + column, block.first), block.columns - column,
                      block.depth, {panels, panels == last ? last_width : kProductPanel});
    }
    return;
  }
  const RowFloats d;
  for (std::size_t k = 0; k < block.depth; ++k) {
    const float* from = right.lines[block.first + k] + block.column;
    prefetch_floats(right.lines[block.first + std::min(k + kLinesAhead, block.depth - 1)] + block.column,
                    std::min<std::size_t>(block.columns, 64));
    float* to = panels + k * kProductPanel;
    for (std::size_t panel = 0; panel < whole; ++panel, from += kProductPanel, to += step) {
      for (std::size_t i = 0; i < kProductPanel; i += kProductLanes)
        hn::Store(hn::LoadU(d, from + i), d, to + i);
    }
    if (rest != 0) std::copy_n(from, rest, last + k * last_width);
  }
}

// Packs the lines of a transposed left factor as [strip][depth][kStripRows].
void pack_left_factor(MatrixLines<const float> lines, std::size_t rows, std::size_t depth, float* strips) {
  for (std::size_t k = 0; k < depth; ++k) {
    const float* const from = lines[k];
    prefetch_floats(lines[std::min(k + kLinesAhead, depth - 1)], rows);
    float* to = strips + k * kStripRows;
    std::size_t row = 0;
    for (; row + kStripRows <= rows; row += kStripRows, to += depth * kStripRows)
      std::memcpy(to, from + row, kStripRows * sizeof(float));
    for (; row < rows; ++row) *to++ = from[row];
  }
}

// Adds the sum of each of the strip's rows to `to`. The strip must be packed, so its rows are interleaved.
HWY_INLINE void add_row_sums(const RowStrip& strip, float* to) {
  std::array<float, 8 * kStripRows> sums{};
  const float* const values = strip.left[0];
  const std::size_t size = strip.depth * kStripRows;
  std::size_t at = 0;
  for (; strip.count == kStripRows && at + sums.size() <= size; at += sums.size()) {
    for (std::size_t i = 0; i < sums.size(); ++i) sums[i] += values[at + i];
  }
  for (std::size_t r = 0; r < strip.count; ++r) {
    for (std::size_t i = r + kStripRows; i < sums.size(); i += kStripRows) sums[r] += sums[i];
    for (std::size_t i = at + r; i < size; i += kStripRows) sums[r] += values[i];
    to[r] += sums[r];
  }
}

// Queues the prefetches of the strip at `row`: the next strip's rows, or its share of the next rows to pack.
HWY_INLINE void queue_prefetches(const MatrixProduct& product, const ProductBlock& block, std::size_t row,
                                 PrefetchQueue& queue) {
  const ProductFactor& left = product.left;
  queue.next = queue.end = 0;
  for (std::size_t r = row + kStripRows; r < std::min(row + 2 * kStripRows, product.rows); ++r) {
    if (!left.transposed) queue.add(left.lines[r] + block.first, block.depth);
    queue.add(product.result[r] + block.column, block.columns);
  }
  const std::size_t packed = row % kBlockRows, next = row - packed + kBlockRows;
  if (!left.transposed || next >= product.rows) return;
  for (std::size_t k = packed / kStripRows; k < block.depth; k += kBlockRows / kStripRows)
    queue.add(left.lines[block.first + k] + next, std::min(kBlockRows, product.rows - next));
}

void multiply_block(const MatrixProduct& product, const ProductBlock& block, const float* panels,
                    float* strips) {
  const ProductFactor& left = product.left;
  const bool adds_bias = block.first == 0 && product.bias != nullptr;
  const bool queues = kHasAvx512 && block.columns >= kProductPanel &&
                      product.rows * (product.depth + product.columns) > kBlockFloats;
  PrefetchQueue prefetches;
  RowStrip strip{};
  strip.prefetches = &prefetches;
  strip.step = left.transposed ? kStripRows : 1;
  strip.depth = block.depth;
  strip.keep = block.first > 0 ? 1 : adds_bias ? 0 : product.keep;
  strip.bias = adds_bias ? product.bias + block.column : nullptr;
  strip.factor = product.factor;
  for (std::size_t row = 0; row < product.rows; row += kStripRows) {
    const std::size_t packed = row % kBlockRows;
    if (left.transposed && packed == 0) {
      pack_left_factor(submatrix(left.lines, block.first, row), std::min(kBlockRows, product.rows - row),
                       block.depth, strips);
    }
    strip.count = std::min(kStripRows, product.rows - row);
    for (std::size_t r = 0; r < kStripRows; ++r) {
      const std::size_t i = std::min(r, strip.count - 1);
      strip.left[r] = left.transposed ? strips + packed * block.depth + i : left.lines[row + i] + block.first;
      strip.result[r] = product.result[row + i] + block.column;
    }
    if (product.left_sums != nullptr && block.column == 0) add_row_sums(strip, product.left_sums + row);
    if (queues) queue_prefetches(product, block, row, prefetches);
    multiply_strip(strip, panels, block.columns);
  }
}

void multiply_blocks(const MatrixProduct& product) {
  // Divides the depth and the columns into blocks of about equal size.
  const std::size_t depth = parts_of(product.depth, parts_of(product.depth, kBlockDepth));
  const std::size_t all_panels = parts_of(product.columns, kProductPanel);
  const std::size_t panels = parts_of(all_panels, parts_of(all_panels, kBlockFloats / kProductPanel / depth));
  const std::size_t right_size = panels * panel_stride(depth) + kStepsAhead * kProductPanel,
                    columns = panels * kProductPanel;
  FloatBuffer packed(right_size + (product.left.transposed ? kBlockRows * depth : 0));
  for (std::size_t column = 0; column < product.columns; column += columns) {
    for (std::size_t first = 0; first < product.depth; first += depth) {
      const ProductBlock block{first, std::min(depth, product.depth - first), column,
                               std::min(columns, product.columns - column)};
      pack_right_factor(product.right, block, packed.data());
      multiply_block(product, block, packed.data(), packed.data() + right_size);
    }
  }
}

// With AVX-512 only large products win, as OpenBLAS has kernels for small ones. CPUs with neither
// AVX2 nor AVX-512 were not measured.
bool blocks_beat_blas(std::size_t shortest_side) {
  return HWY_TARGET == HWY_AVX2 || (kHasAvx512 && shortest_side >= 2 * kProductPanel);
}

}  // namespace gossamer::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace gossamer {

HWY_EXPORT(multiply_blocks);
HWY_EXPORT(blocks_beat_blas);
HWY_EXPORT(transpose_lines);

void multiply_matrices(const MatrixProduct& product) {
  const auto& [rows, columns, depth, left, right, result, keep, factor, bias, left_sums] = product;
  // A dense layer on a small batch: packing the batch takes less time than packing the weights.
  if (!left.transposed && right.transposed && keep == 0 && bias == nullptr && rows % 16 == 0 &&
      2 * rows <= std::min(columns, depth)) {
    FloatBuffer turned(columns * rows);
    HWY_DYNAMIC_DISPATCH(multiply_blocks)
    ({columns, rows, depth, {right.lines}, {left.lines, true}, {turned.data(), rows}, 0, factor});
    transpose_matrix({turned.data(), rows}, columns, rows, result);
  } else {
    HWY_DYNAMIC_DISPATCH(multiply_blocks)(product);
  }
}
bool products_beat_blas(std::size_t shortest_side) {
  return HWY_DYNAMIC_DISPATCH(blocks_beat_blas)(shortest_side);
}
void transpose_matrix(MatrixLines<const float> from, std::size_t rows, std::size_t columns,
                      MatrixLines<float> to) {
  HWY_DYNAMIC_DISPATCH(transpose_lines)(from, rows, columns, to);
}

}  // namespace gossamer
#endif
