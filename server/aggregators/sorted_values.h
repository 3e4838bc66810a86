#pragma once

#include <functional>

#include "server/aggregators/whole_rounds.h"

namespace gossamer {

using SortedRows = std::span<const std::span<const float>>;
// Sorts the updates' values per coordinate, a block of consecutive coordinates at a time, and passes each
// block to `use`. The block starts at `begin`; rows[k] has the k-th smallest value of each coordinate.
void for_sorted_values(RoundUpdates updates,
                       const std::function<void(std::size_t begin, SortedRows rows)>& use);

// Writes the coordinate-wise median; for an even number of updates, the mean of the middle two.
void median_of_each_float(RoundUpdates updates, std::span<float> result);

}  // namespace gossamer
