#pragma once

#include <span>

#include "core/buffers.h"
#include "core/tensors/mask.h"

namespace gossamer {

// Tracks, per model value, the total weight of the updates that contain it, in a round with partial updates.
class Coverage {
 public:
  void add_whole(double weight) noexcept { whole_ += weight; }

  void add_partial(const Mask& sent, double weight) {
    partial_ += weight;
    weights_.resize(sent.flags().size(), 0.0F);
    for (std::size_t i = 0; i < weights_.size(); ++i)
      weights_[i] += sent.flags()[i] != 0 ? static_cast<float>(weight) : 0.0F;
  }

  // Turns the mean over all updates, with zeros for missing values, into each value's mean over its senders.
  void rescale(std::span<float> mean) const noexcept {
    for (std::size_t i = 0; i < weights_.size(); ++i) {
      const double senders = whole_ + static_cast<double>(weights_[i]);
      if (senders > 0)
        mean[i] = static_cast<float>(static_cast<double>(mean[i]) * (whole_ + partial_) / senders);
    }
  }

 private:
  double whole_ = 0, partial_ = 0;
  FloatBuffer weights_;  // summed per value over the partial updates; empty without one
};

}  // namespace gossamer
