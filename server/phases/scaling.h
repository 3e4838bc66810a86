#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "core/options.h"
#include "server/phases/column_units.h"
#include "server/phases/round_phase.h"

namespace gossamer {

// A checkpoint's section with the means and deviations.
inline constexpr const char* kScaleSection = "feature_scale";

// data.standardize = shared: before the first model leaves, all clients that are here send sums over their
// features. The scale that follows from them is the run's Brief. `scale`: settled already, or empty.
std::unique_ptr<RoundPhase> make_scaling_phase(std::size_t features, std::vector<float> scale,
                                               NumericColumns columns = {});
// Throws ConfigError if clients cannot agree on a scale in such a run.
void check_scaling(const Options& options);

// The scale of all examples; empty if there is none. Adds a Refuse per invalid answer to `actions`.
std::vector<float> pooled_scale(const Answers& answers, std::size_t features, Actions& actions);
Brief brief_of_scale(const std::vector<float>& scale);
// Throws FileError if it is not of so many features.
std::vector<float> saved_scale(const CheckpointReader& reader, std::size_t features);
inline constexpr const char* kNoFeatureSums =
    "no client has sent sums of its features, which data.standardize = shared needs";

}  // namespace gossamer
