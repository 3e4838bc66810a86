#pragma once

#include <optional>

#include "cli/drawing/figure.h"
#include "cli/experiment/store.h"

namespace gossamer::experiment {

// Throws ConfigError with file and line if a [picture.NAME] names unknown runs or fields.
void check_picture(const Plan& plan, const Section& picture);

// Returns the picture's figure of the finished cells, or nothing if there are none.
std::optional<Figure> figure_of(const Plan& plan, const Section& picture, RunStore& store);

// Throws ConfigError, beginning with `place`, if no run records the measure's field.
void check_field(const Measure& measure, const std::string& place);

}  // namespace gossamer::experiment
