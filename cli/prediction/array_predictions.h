#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "cli/prediction/best_class.h"
#include "datasets/preparation/data_description.h"

namespace gossamer {

// The predictions of gossamer predict for a model whose target is an array.
class ArrayPredictions {
 public:
  // Throws ConfigError if probabilities are wanted of a model that predicts numbers.
  ArrayPredictions(const DataDescription& data, bool wants_probabilities);

  // Adds the next example from its outputs, one row per label. If they are not finite, adds it without a
  // prediction and returns false.
  bool add(std::span<const float> outputs, std::span<const BestClass> best);
  void add_missing_prediction();
  std::size_t lines() const noexcept { return is_empty_.size(); }

  // Returns CSV with a line per example, labels in row-major order. `files`, if not empty, is a last column.
  std::string table(const std::vector<std::string>& files) const;
  // Returns the bytes of a .npy file. An example without a prediction has NaN, or the class -1.
  std::string array() const;

 private:
  void add_label(std::span<const float> row, const BestClass& best);
  std::size_t values_per_label() const;

  const DataDescription& data_;
  bool wants_probabilities_;
  std::vector<float> values_;
  std::vector<bool> is_empty_;
};

}  // namespace gossamer
