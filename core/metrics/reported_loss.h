#pragma once

#include <cmath>
#include <limits>

#include "core/update.h"

namespace gossamer {

// The train_loss of an update whose loop reported no loss. It is -0 because frames carry only finite numbers,
// and a sum that begins with 0 never gives -0.
inline constexpr double kNoLoss = -0.0;

// Returns the update's training loss, or NaN for kNoLoss, so that a mean over it is recorded as null.
inline double loss_of(const UpdateInfo& info) noexcept {
  const bool is_missing = info.train_loss == 0 && std::signbit(info.train_loss);
  return is_missing ? std::numeric_limits<double>::quiet_NaN() : info.train_loss;
}

}  // namespace gossamer
