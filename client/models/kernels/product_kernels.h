#pragma once

#include <cstddef>
#include <cstdint>

namespace gossamer {

// Dense lines of a matrix, `step` floats apart: all of them, or those that `picked` lists.
template <class Float>
struct MatrixLines {
  Float* values;
  std::size_t step;
  const std::uint32_t* picked = nullptr;

  Float* operator[](std::size_t i) const { return values + (picked == nullptr ? i : picked[i]) * step; }
};

struct ProductFactor {
  MatrixLines<const float> lines;
  bool transposed = false;  // the lines are its columns
};

// result [rows, columns] = keep * result + factor * left [rows, depth] * right [depth, columns].
struct MatrixProduct {
  std::size_t rows, columns, depth;  // all above 0
  ProductFactor left, right;
  MatrixLines<float> result;    // rows that overlap neither each other nor the factors
  float keep = 0, factor = 1;   // keep = 0 does not read the result
  const float* bias = nullptr;  // [columns], in place of keep * result
  float* left_sums = nullptr;   // [rows]: each row's sum is added to it; requires left.transposed
};

// The order of an element's additions depends on the depth and the processor alone. Any thread.
void multiply_matrices(const MatrixProduct& product);

// Returns whether that is known to be faster than BLAS on this processor, by the least of rows, columns and
// depth.
bool products_beat_blas(std::size_t shortest_side);

// to [columns, rows] = the transpose of from [rows, columns].
void transpose_matrix(MatrixLines<const float> from, std::size_t rows, std::size_t columns,
                      MatrixLines<float> to);

}  // namespace gossamer
