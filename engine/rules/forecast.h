// Whether a private run can learn, judged before it begins (docs/internals/forecast.md).
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>

#include "core/layout.h"
#include "core/options.h"

namespace gossamer {

// Two norms, each divided by that of the signal that the whole run can add to the model.
struct Forecast {
  double noise = 0;
  double first_weights = 0;  // if they are random; 0 if the length of steps is unknown
  double rate_factor =
      1;  // if the steps of DP-SGD do not reach far: how much longer their noise allows them to be
};

// The product of learning rate and clip norm that suits the noise of a resolved run with DP-SGD.
double fitted_step_length(const Options& options);

// From the settings of a resolved private run, and its number of trained weights.
Forecast forecast_of(const Options& options, std::size_t weights);

struct PlannedRun {
  const Options& given;  // before `resolve`
  const Options& resolved;
  const ParameterLayout& layout;
  std::function<void(Options&)> resolve;  // throws ConfigError for settings that this run would refuse
};

// Returns a warning with the change that helps most, if the run is private and unlikely to learn, or slow to.
std::optional<std::string> forecast_warning(const PlannedRun& run);
void announce_forecast(const PlannedRun& run);

}  // namespace gossamer
