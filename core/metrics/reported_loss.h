#pragma once

#include <cmath>
#include <limits>

#include "core/update.h"

namespace gossamer {

// The train_loss of an update whose loop has measured no loss. Frames carry finite numbers only, and a sum
// that begins with 0 never gives a negative zero.
inline constexpr double kNoLoss = -0.0;

// NaN for kNoLoss, so that a mean with it is recorded as null.
inline double loss_of(const UpdateInfo& info) noexcept {
  const bool is_missing = info.train_loss == 0 && std::signbit(info.train_loss);
  return is_missing ? std::numeric_limits<double>::quiet_NaN() : info.train_loss;
}

}  // namespace gossamer
