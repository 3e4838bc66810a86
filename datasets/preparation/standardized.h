#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "datasets/dataset.h"

namespace gossamer {

// Per-feature statistics that standardize examples to mean 0 and standard deviation 1.
struct FeatureScale {
  std::vector<float> mean;
  std::vector<float> inverse_deviation;  // 0 for a constant feature
};
// Computes the scale that standardizes these examples. Requires numeric features, not tokens.
FeatureScale measure_scale(const ExampleSet& examples);
// Standardizes the `features` of a batch of `examples` examples in place.
void standardize(const FeatureScale& scale, std::size_t examples, float* features);

// Returns a view of the examples that scales their features as they are gathered.
std::shared_ptr<const ExampleSet> standardized(std::shared_ptr<const ExampleSet> examples,
                                               std::shared_ptr<const FeatureScale> scale);

}  // namespace gossamer
