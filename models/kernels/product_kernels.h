#pragma once

#include <cstddef>
#include <cstdint>

namespace gossamer {

// A view of a matrix's contiguous rows or columns, `step` floats apart: all, or those that `picked` lists.
template <class Float>
struct MatrixLines {
  Float* values;
  std::size_t step;
  const std::uint32_t* picked = nullptr;

  Float* operator[](std::size_t i) const { return values + (picked == nullptr ? i : picked[i]) * step; }
};

struct ProductFactor {
  MatrixLines<const float> lines;
  bool transposed = false;  // `lines` are the matrix's columns, not its rows
};

// result [rows, columns] = keep * result + factor * left [rows, depth] * right [depth, columns].
struct MatrixProduct {
  std::size_t rows, columns, depth;  // all above 0
  ProductFactor left, right;
  MatrixLines<float> result;    // its rows overlap neither each other nor the factors
  float keep = 0, factor = 1;   // keep = 0 does not read the result
  const float* bias = nullptr;  // optional [columns]; replaces keep * result
  float* left_sums = nullptr;   // optional [rows]; += the row sums of `left`, which must be transposed
};

// Computes the product. An element's order of additions depends only on the depth and the CPU. Thread-safe.
void multiply_matrices(const MatrixProduct& product);

// Returns whether multiply_matrices() is known to beat BLAS on this CPU. `shortest_side` is the minimum of
// rows, columns and depth.
bool products_beat_blas(std::size_t shortest_side);

// Writes the transpose of `from` [rows, columns] into `to` [columns, rows].
void transpose_matrix(MatrixLines<const float> from, std::size_t rows, std::size_t columns,
                      MatrixLines<float> to);

}  // namespace gossamer
