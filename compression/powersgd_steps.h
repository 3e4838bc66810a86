#pragma once

#include <cstdint>
#include <span>

#include "compression/powersgd.h"

// The steps of PowerSGD on one matrix M, for peers that add up their factors in between. `factors` is P and
// then Q, each column by column, and `q` is a Q alone.
namespace gossamer::powersgd {

// Fills the columns that are zero with the random numbers of this key.
void draw_missing_columns(const PowerSgdShape& shape, std::uint64_t key, std::span<float> q);
// P = M Q. If there is a residual, M is values + residual, and is left there. Returns whether M is finite.
bool multiply(const PowerSgdShape& shape, std::span<const float> values, std::span<float> residual,
              std::span<const float> q, std::span<float> p);
// Makes the factors' P orthonormal. Returns whether it was finite.
bool make_orthonormal(const PowerSgdShape& shape, std::span<float> factors);
// Q = M^T P, into the factors and into `q`.
void multiply_back(const PowerSgdShape& shape, std::span<const float> m, std::span<float> factors,
                   std::span<float> q);
// sum += weight P Q^T.
void add(const PowerSgdShape& shape, std::span<const float> factors, float weight, std::span<float> sum);
// Divides each column by its largest magnitude, as the next message wants it.
void normalize_columns(const PowerSgdShape& shape, std::span<float> q);

}  // namespace gossamer::powersgd
