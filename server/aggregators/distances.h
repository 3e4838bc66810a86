#pragma once

#include <vector>

#include "server/aggregators/whole_rounds.h"

namespace gossamer {

// Return squared Euclidean distances; infinite if they overflow float32. `sum` and `distances` carry over the
// results of earlier ranges.
double squared_distance(std::span<const float> a, std::span<const float> b, double sum = 0);
// Returns the squared distances between all pairs of updates, as a row-major matrix.
std::vector<double> squared_distances(RoundUpdates updates, std::vector<double> distances = {});
// Returns the median of at least one distance; for an even count, the lower middle one.
double median_distance(std::vector<double> distances);

}  // namespace gossamer
