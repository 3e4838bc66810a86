#pragma once

#include <cstddef>
#include <span>

#include "core/layout.h"
#include "core/options.h"

namespace gossamer {

// Batch-norm statistics in an update of an older model. They are measurements, not steps: added to a model
// that has moved since, their differences overshoot, and a variance becomes negative. So they are turned into
// a move from the current values towards the client's, and stay a weighted mean of what clients measured.
class StaleStatistics {
 public:
  StaleStatistics(const Options& options, const ParameterLayout& layout);

  // False if the model has no statistics, or if the configuration keeps them a mean by itself.
  bool applies() const noexcept { return size_ > 0; }
  // The statistics' part of a vector of the whole layout.
  std::span<float> in(std::span<float> update) const { return update.subspan(offset_, size_); }
  // Returns that move, as long as in().
  FloatBuffer move_of(std::span<const float> update, std::span<const float> current,
                      std::span<const float> base) const;

 private:
  std::size_t offset_ = 0, size_ = 0;
  float of_update_ = 1, of_drift_ = 1;  // the factors of the update and of base - current
};

}  // namespace gossamer
