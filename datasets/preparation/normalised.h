#pragma once

#include <memory>
#include <vector>

#include "datasets/dataset.h"

namespace gossamer {

// data.mean and data.deviation: (value - mean) / deviation for each channel of an image or column of a table,
// in training and test examples alike.
struct Normalisation {
  // Reads data.mean and data.deviation. Throws ConfigError if they are invalid.
  explicit Normalisation(const Options& options);
  // Makes the identity.
  Normalisation() = default;

  bool is_identity() const noexcept;
  // Returns the normalised value of 0 in this channel.
  float zero(std::size_t channel) const noexcept;

  // One entry for all channels, or one per channel.
  std::vector<double> mean{0}, deviation{1};
};

// Returns the number of an image's channels, or of a table's columns.
std::size_t channels_of(const ExampleShape& shape);

void add_normalisation_options(OptionSchema& schema);

// Returns `data` with data.mean and data.deviation applied. Throws ConfigError for text data, and if the
// settings have the wrong number of channels.
std::unique_ptr<FederatedData> normalised(const Options& options, std::unique_ptr<FederatedData> data);

}  // namespace gossamer
