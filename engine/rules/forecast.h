// Predicts whether a private run can learn, from its settings and its number of weights alone. The noise of N
// steps grows with the root of N, and the signal with N; a run is warned if their ratio is too large. The
// constants fit one model, so silence promises nothing.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>

#include "core/layout.h"
#include "core/options.h"

namespace gossamer {

// The norms of the noise and of the initial weights, each relative to the signal that the whole run can add.
struct NoiseForecast {
  double noise = 0;
  double first_weights = 0;  // assumes random weights; 0 if the step length is unknown
  // If DP-SGD's steps are too short, the factor by which they could grow at this noise; else 1.
  double rate_factor = 1;
};

// Returns the product of learning rate and clip norm that suits the noise of a resolved run with DP-SGD.
double step_length_for_noise(const Options& options);

// Computes the forecast from the settings of a resolved private run and its number of trained weights.
NoiseForecast noise_forecast_of(const Options& options, std::size_t weights);

struct PlannedRun {
  const Options& given;  // the settings before `resolve`
  const Options& resolved;
  const ParameterLayout& layout;
  std::function<void(Options&)> resolve;  // throws ConfigError for settings that this run would refuse
};

// Returns a warning with the change that helps most, if the run is private and unlikely to learn, or slow to.
std::optional<std::string> forecast_warning(const PlannedRun& run);
void announce_forecast(const PlannedRun& run);

}  // namespace gossamer
