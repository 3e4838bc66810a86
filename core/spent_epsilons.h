#pragma once

#include <optional>

namespace gossamer {

// The cost of a run so far; neither is set unless it is private.
struct SpentEpsilons {
  std::optional<double> epsilon{};
  // With privacy.placement = distributed: against those who see only the models. Then `epsilon` holds against
  // the server and the cohort.
  std::optional<double> outsiders{};
};

}  // namespace gossamer
