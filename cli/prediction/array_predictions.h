#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "client/datasets/preparation/data_description.h"

namespace gossamer {

// The predictions of gossamer predict for a model whose target is an array.
class ArrayPredictions {
 public:
  // Throws ConfigError for probabilities of numbers.
  ArrayPredictions(const DataDescription& data, bool wants_probabilities);

  // The outputs for the next example: one row per label. Returns false, and adds an example without a
  // prediction, if they are not finite.
  bool add(std::span<const float> outputs);
  void add_empty();
  std::size_t lines() const noexcept { return is_empty_.size(); }

  // One line per example, with the labels in C's order. `files`: empty, or the fields of a last column.
  std::string table(const std::vector<std::string>& files) const;
  // A .npy file. An example without a prediction has NaN, or the class -1.
  std::string array() const;

 private:
  void add_label(std::span<const float> row);
  std::size_t values_per_label() const;

  const DataDescription& data_;
  bool wants_probabilities_;
  std::vector<float> values_;
  std::vector<bool> is_empty_;
};

}  // namespace gossamer
