#pragma once

#include <vector>

#include "server/aggregators/whole_rounds.h"

namespace gossamer {

// Squared Euclidean distances; infinite where they are no floats any more. `sum` and `distances` are those
// of the ranges before.
double squared_distance(std::span<const float> a, std::span<const float> b, double sum = 0);
// The distance of each update to each other, row by row.
std::vector<double> squared_distances(RoundUpdates updates, std::vector<double> distances = {});
// The distance, not squared, of each update to a point.
std::vector<double> distances_to(std::span<const float> point, RoundUpdates updates);
// The middle one of at least one distance; the lower one of two.
double median_distance(std::vector<double> distances);

}  // namespace gossamer
