#pragma once

#include <optional>
#include <string>

#include "client/models/files/model_description.h"

namespace gossamer {

// Trained weights fit only examples that are prepared as in their run (docs/model_file.md).
class InitialScale {
 public:
  // Reads the description of model.initial, or else of model.file. The methods do nothing if there is none.
  // Throws FileError.
  static InitialScale of(const Options& options);

  // Before the data is read: sets data.mean and data.deviation if the configuration has no scale of its own.
  void take_as_constants(Options& options) const;
  // With data.standardize = shared: settles the scale and sets data.shared_scale, unless that is given.
  void take_as_shared(Options& options, const FederatedData& data) const;
  // Warns of other columns, classes, scales or fill values. `has_data` is false in a server that reads none.
  void warn_of_differences(const Options& options, const FederatedData& data, bool has_data) const;

 private:
  bool has_scale() const;
  bool has_features_of(const ExampleShape& shape) const;
  std::string remedy(const Options& options) const;

  std::string setting_;  // "model.initial = FILE: "
  std::optional<ModelDescription> description_;
};

// Whether data.mean and data.deviation can express the scales of this data.
bool is_scaled_by_channel(const DataDescription& data);
// Requires is_scaled_by_channel().
void set_mean_and_deviation(const DataDescription& data, Options& options);
// The scale in the order of data.shared_scale, for examples that went through `before`.
std::vector<float> as_shared_scale(const DataDescription& data, bool with_target,
                                   const Preparation& before = {});

}  // namespace gossamer
