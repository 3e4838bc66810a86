#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "client/datasets/dataset.h"

namespace gossamer {

// What makes each feature of the examples it was measured on 0 on average, with standard deviation 1.
struct FeatureScale {
  std::vector<float> mean;
  std::vector<float> inverse_deviation;  // 0 for a feature that is the same everywhere
};
// Requires numbers, not tokens.
FeatureScale measure_scale(const ExampleSet& examples);
// Scales the features of so many examples.
void standardize(const FeatureScale& scale, std::size_t examples, float* features);

// The examples with their features scaled as they are gathered.
std::shared_ptr<const ExampleSet> standardized(std::shared_ptr<const ExampleSet> examples,
                                               std::shared_ptr<const FeatureScale> scale);

}  // namespace gossamer
