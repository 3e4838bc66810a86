#pragma once

#include <optional>
#include <string>

#include "models/files/model_description.h"

namespace gossamer {

// The feature scale of a run's initial weights, which fit only examples scaled so (docs/model_file.md).
class InitialScale {
 public:
  // Reads the description of model.initial, or else of model.file. The methods do nothing if there is none.
  // Throws FileError.
  static InitialScale of(const Options& options);

  // Sets data.mean and data.deviation if the configuration has no scale. Call it before the data is read.
  void take_as_constants(Options& options) const;
  // With data.standardize = shared, adopts the file's scale as data.shared_scale, unless that is given.
  void take_as_shared(Options& options, const FederatedData& data) const;
  // Warns if columns, classes, scales or fill values differ from the file's. `has_data` is false in a server
  // that reads no data.
  void warn_of_differences(const Options& options, const FederatedData& data, bool has_data) const;

 private:
  bool has_scale() const;
  bool has_features_of(const ExampleShape& shape) const;
  std::string advice_on_differences(const Options& options) const;

  std::string setting_;  // the prefix of messages, such as "model.initial = FILE: "
  std::optional<ModelDescription> description_;
};

// Returns whether data.mean and data.deviation can express the scales of this data.
bool is_scaled_by_channel(const DataDescription& data);
// Sets data.mean and data.deviation to the scales of `data`. Requires is_scaled_by_channel().
void set_mean_and_deviation(const DataDescription& data, Options& options);
// Returns the scale of `data` in the order of data.shared_scale, for examples already scaled by `before`.
std::vector<float> as_shared_scale(const DataDescription& data, bool with_target,
                                   const Preparation& before = {});

}  // namespace gossamer
