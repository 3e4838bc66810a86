#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>

#include "core/options.h"

namespace gossamer {

// Returns the number of clients per round, or training at any time: cohort.size, or max(C * K, 1) (McMahan et
// al. 2017).
inline std::int64_t cohort_size(const Options& options) {
  const std::int64_t clients = options.integer("data.clients");
  const std::int64_t size = options.integer("cohort.size");
  if (size > 0) return std::min(size, clients);
  const double share = options.real("cohort.fraction") * static_cast<double>(clients);
  return std::clamp<std::int64_t>(std::llround(share), 1, clients);
}

}  // namespace gossamer
