#pragma once

#include "client/journey.h"
#include "client/replica.h"

namespace gossamer {

// Registers the client's half of each phase that built-in models and data can answer. The replica outlives
// the journey; the options need not.
void add_phase_handlers(Journey& journey, const Options& options, Replica& replica);

}  // namespace gossamer
