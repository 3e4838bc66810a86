#pragma once

#include <cstdint>
#include <span>

#include "compression/powersgd.h"

// The steps of PowerSGD on one matrix M, for peers that add up their factors in between. `factors` is P and
// then Q, each column by column, and `q` is a Q alone.
namespace gossamer::powersgd {

// Fills the all-zero columns of `q` with random numbers, seeded by `key`.
void draw_missing_columns(const PowerSgdShape& shape, std::uint64_t key, std::span<float> q);
// Computes P = M Q, and returns whether M is finite. With a residual, M is values + residual and replaces it.
bool multiply(const PowerSgdShape& shape, std::span<const float> values, std::span<float> residual,
              std::span<const float> q, std::span<float> p);
// Makes the factors' P orthonormal. Returns whether it was finite.
bool make_orthonormal(const PowerSgdShape& shape, std::span<float> factors);
// Computes Q = M^T P, into both `factors` and `q`.
void multiply_back(const PowerSgdShape& shape, std::span<const float> m, std::span<float> factors,
                   std::span<float> q);
// Computes sum += weight P Q^T.
void add(const PowerSgdShape& shape, std::span<const float> factors, float weight, std::span<float> sum);
// Divides each column of `q` by its largest magnitude, for use in the next message.
void normalize_columns(const PowerSgdShape& shape, std::span<float> q);

}  // namespace gossamer::powersgd
