#pragma once

#include "core/options.h"

namespace gossamer {

// Logs the terms of a run's secure sums and whom they trust, and warns if many rounds will be given up.
void announce_secure_sum(const Options& options);

}  // namespace gossamer
