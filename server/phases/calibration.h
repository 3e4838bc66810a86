#pragma once

#include <memory>

#include "core/options.h"
#include "server/phases/round_phase.h"

namespace gossamer {

// Whether quantization.method asks for ranges.
bool has_calibration(const Options& options);

// Asks all clients for the extremes of the new model's values on their examples (WorkTerms::kCalibrate), and
// writes the pooled ranges into the model's companions (core/tensors/value_range.h).
std::unique_ptr<RoundPhase> make_calibration_phase(const Options& options, const ParameterLayout& layout);

}  // namespace gossamer
