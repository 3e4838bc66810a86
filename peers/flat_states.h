#pragma once

#include <cstdint>

#include "client/trainers/training_state.h"
#include "core/layout.h"
#include "core/options.h"

namespace gossamer {

// Up to release 0.5.0, a checkpoint had one vector per peer: its model, the state of its exchange, and its
// optimizer's moments and steps. Returns that in today's form. The checkpoint has `peers` of them.
TrainingState name_flat_state(const FloatBuffer& flat, const Options& options, const ParameterLayout& layout,
                              std::int64_t peers);

}  // namespace gossamer
