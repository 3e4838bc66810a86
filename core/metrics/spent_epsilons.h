#pragma once

#include <cmath>
#include <optional>
#include <string>

#include "core/text.h"

namespace gossamer {

// The cost of a run so far; neither is set unless it is private.
struct SpentEpsilons {
  std::optional<double> epsilon{};
  // With privacy.placement = distributed: against those who see only the models. Then `epsilon` holds against
  // the server and the cohort.
  std::optional<double> outsiders{};
};

// For people, rounded up.
inline std::string in_hundredths(double epsilon) { return shortest(std::ceil(100 * epsilon) / 100); }

}  // namespace gossamer
