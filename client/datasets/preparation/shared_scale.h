#pragma once

#include <memory>
#include <span>
#include <string>

#include "client/datasets/dataset.h"
#include "core/feature_sums.h"

namespace gossamer {

// data.standardize = shared: what clients tell of their features, and the scale that follows from all of it.
// Safe from any thread. Settling changes no example, but how it is seen.
class SharedScale {
 public:
  virtual ~SharedScale() = default;
  // Over the client's training examples as they are in its data.
  virtual FeatureSums measure(ClientId client) const = 0;
  // From now on all examples are scaled by these: the means of all features, and then their deviations. False
  // if they are not finite numbers, two for each feature.
  virtual bool settle(std::span<const float> scale) const = 0;
};

void add_shared_scale_options(OptionSchema& schema);
bool scales_together(const Options& options);
// Whether missing values stay NaN until the means of all clients replace them.
bool fills_together(const Options& options);
// The number of means that clients agree on: one per feature, and a last one with data.standardize_target.
std::size_t shared_width(const Options& options, const ExampleShape& shape);

// Throws ConfigError if examples are to be scaled together, and nobody has said how: outside of a run.
void check_settled(const Options& options);

// Means and deviations as data.shared_scale has them; none if it is empty. Throws ConfigError.
std::vector<float> given_scale(const Options& options);
std::string scale_text(std::span<const float> scale);

// The data itself unless scales_together(). Throws ConfigError for text, and if data.shared_scale is that of
// other features.
std::unique_ptr<FederatedData> with_shared_scale(const Options& options, std::unique_ptr<FederatedData> data);

}  // namespace gossamer
