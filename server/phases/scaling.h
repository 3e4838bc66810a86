#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "core/options.h"
#include "server/phases/column_units.h"
#include "server/phases/round_phase.h"

namespace gossamer {

// The name of the checkpoint section with the features' means and deviations.
inline constexpr const char* kScaleSection = "feature_scale";

// Creates the phase of data.standardize = shared: before the first model is sent, all connected clients send
// their feature sums. The resulting scale is the run's Brief. `scale`: a known scale, or empty.
std::unique_ptr<RoundPhase> make_scaling_phase(std::size_t features, std::vector<float> scale,
                                               NumericColumns columns = {});
// Throws ConfigError if the configuration does not let clients agree on a scale.
void check_scaling(const Options& options);

}  // namespace gossamer
