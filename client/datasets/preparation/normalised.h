#pragma once

#include <memory>
#include <vector>

#include "client/datasets/dataset.h"

namespace gossamer {

// data.mean and data.deviation: (value - mean) / deviation for each channel of an image or column of a table,
// in training and test examples alike.
struct Normalisation {
  // Throws ConfigError for keys that are no such numbers.
  explicit Normalisation(const Options& options);
  // Changes nothing.
  Normalisation() = default;

  bool is_identity() const noexcept;
  // The value that a 0 becomes in that channel.
  float zero(std::size_t channel) const noexcept;

  // One for all channels, or one each.
  std::vector<double> mean{0}, deviation{1};
};

// How many channels, or columns, the examples have.
std::size_t channels_of(const ExampleShape& shape);

void add_normalisation_options(OptionSchema& schema);

// The data itself if the keys change nothing. Throws ConfigError for text, and for another number of
// channels.
std::unique_ptr<FederatedData> normalised(const Options& options, std::unique_ptr<FederatedData> data);

}  // namespace gossamer
