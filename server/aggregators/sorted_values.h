#pragma once

#include <functional>

#include "server/aggregators/whole_rounds.h"

namespace gossamer {

// Sorts each float's values among the updates, a block of neighbouring floats at a time, and hands over the
// block: it begins at float `begin`, and rows[k] has the k-th smallest value of each of its floats.
using SortedRows = std::span<const std::span<const float>>;
void for_sorted_values(RoundUpdates updates,
                       const std::function<void(std::size_t begin, SortedRows rows)>& use);

// The median of each float; of an even number of updates, the mean of the two in the middle.
void median_of_each_float(RoundUpdates updates, std::span<float> result);

}  // namespace gossamer
