#pragma once

#include <cstddef>
#include <span>

#include "core/layout.h"
#include "core/options.h"

namespace gossamer {

// Corrects the batch-norm statistics in a stale update. They are measurements, not steps: added to a model
// that has moved since, their differences overshoot, and a variance becomes negative. So they are turned into
// a move from the current values towards the client's, and stay a weighted mean of clients' values.
class StaleStatistics {
 public:
  StaleStatistics(const Options& options, const ParameterLayout& layout);

  // Returns false if the model has no statistics, or if the configuration already keeps them a mean.
  bool applies() const noexcept { return size_ > 0; }
  // Returns the statistics' part of a vector of the whole layout.
  std::span<float> in(std::span<float> update) const { return update.subspan(offset_, size_); }
  // Returns the statistics' move from `current` towards the client's values, with the length of in().
  FloatBuffer move_of(std::span<const float> update, std::span<const float> current,
                      std::span<const float> base) const;

 private:
  std::size_t offset_ = 0, size_ = 0;
  float of_update_ = 1, of_drift_ = 1;  // move_of()'s factors for the update and for base - current
};

}  // namespace gossamer
