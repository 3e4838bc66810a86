#pragma once

#include <cmath>
#include <optional>
#include <string>

#include "core/text/text.h"

namespace gossamer {

// The privacy budget that a run has spent so far. Neither field is set unless the run is private.
struct SpentEpsilons {
  std::optional<double> epsilon{};
  // The epsilon against observers of the models only, with privacy.placement = distributed. `epsilon` then
  // holds against the server and the cohort.
  std::optional<double> outsiders{};
};

// Formats an epsilon for display, rounded up to two decimals.
inline std::string in_hundredths(double epsilon) { return shortest(std::ceil(100 * epsilon) / 100); }

}  // namespace gossamer
