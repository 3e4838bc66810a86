#pragma once

#include <cstddef>
#include <span>

#include "core/types.h"

namespace gossamer {

// Writes a rank's vector from the element `first` on. It has both signs, and magnitudes over five orders,
// and differs in every rank and round.
void fill_vector_of(Rank rank, std::size_t first, int round, std::span<float> values);

// Returns the index of the first element that is not within p * u * sum |x| of the p ranks' sum in float64,
// with u = 2^-24, or else the size.
std::size_t first_wrong_sum(std::span<const float> sum, int world_size, int round);

}  // namespace gossamer
