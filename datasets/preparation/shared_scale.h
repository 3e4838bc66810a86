#pragma once

#include <memory>
#include <span>
#include <string>

#include "core/notes/feature_sums.h"
#include "datasets/dataset.h"

namespace gossamer {

// Federated standardization (data.standardize = shared): clients report sums of their features, and all use
// the resulting scale. Thread-safe. settle() affects how examples are gathered, not their stored values.
class SharedScale {
 public:
  virtual ~SharedScale() = default;
  // Returns the feature sums of the client's unscaled training examples.
  virtual FeatureSums measure(ClientId client) const = 0;
  // Scales all examples from now on by `scale`: the means of all features, and then their deviations. Returns
  // false unless it has two finite numbers per feature.
  virtual bool settle(std::span<const float> scale) const = 0;
};

void add_shared_scale_options(OptionSchema& schema);
bool scales_together(const Options& options);
// Returns whether missing values stay NaN until the means over all clients replace them.
bool fills_together(const Options& options);
// Returns how many means the clients agree on: one per feature, and one more with data.standardize_target.
std::size_t shared_width(const Options& options, const ExampleShape& shape);

// Throws ConfigError if the data needs a shared scale and none is given, as happens outside of a run.
void check_settled(const Options& options);

// Returns the means and deviations in data.shared_scale; empty if it is not set. Throws ConfigError.
std::vector<float> given_scale(const Options& options);
std::string scale_text(std::span<const float> scale);

// Returns `data` with a SharedScale if scales_together(), or else unchanged. Throws ConfigError for text, and
// if data.shared_scale does not fit the features.
std::unique_ptr<FederatedData> with_shared_scale(const Options& options, std::unique_ptr<FederatedData> data);

}  // namespace gossamer
