#pragma once

#include <cstddef>
#include <span>

#include "compression/sparse_floats.h"

namespace gossamer {

// The payload of methods that send the signs of a few floats, which all decode to one magnitude: their number
// (u32), their indices (sparse_indices.h), and a bit each, 1 if it is negative.

// Returns the longest payload for a piece of `floats` values.
std::size_t most_sign_bytes(std::size_t floats) noexcept;
// Writes the payload and returns its length. Subtracts the decoded values from `residual`, unless null.
std::size_t write_sparse_signs(const SparseFloats& chosen, std::size_t floats, float magnitude,
                               float* residual, std::byte* out) noexcept;
// Returns whether write_sparse_signs() could have written this.
bool is_valid_sparse_signs(std::span<const std::byte> payload, std::size_t floats) noexcept;
// Adds plus or minus `magnitude` to `sum` at each index of a valid payload.
void add_sparse_signs(std::span<const std::byte> payload, float magnitude, std::span<float> sum) noexcept;

}  // namespace gossamer
