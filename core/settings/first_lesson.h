#pragma once

#include <limits>

#include "core/options.h"
#include "core/types.h"

namespace gossamer {

// Returns the first round in which a peer of codistillation learns from its neighbours' models. No models
// need to be sent before that round.
inline Round first_lesson(const Options& options) {
  if (options.real("algorithm.codistillation.weight") == 0) return std::numeric_limits<Round>::max();
  return options.integer("algorithm.codistillation.burn_in_rounds") + 1;
}

}  // namespace gossamer
