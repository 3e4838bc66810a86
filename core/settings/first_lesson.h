#pragma once

#include <limits>

#include "core/options.h"
#include "core/types.h"

namespace gossamer {

// With algorithm.name = codistillation: the first round of work in which a peer learns from its neighbours'
// models. Before it none need to travel.
inline Round first_lesson(const Options& options) {
  if (options.real("algorithm.codistillation.weight") == 0) return std::numeric_limits<Round>::max();
  return options.integer("algorithm.codistillation.burn_in_rounds") + 1;
}

}  // namespace gossamer
