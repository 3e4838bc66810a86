#pragma once

#include <optional>

#include "cli/drawing/figure.h"
#include "cli/experiment/store.h"

namespace gossamer::experiment {

// Throws ConfigError with file and line if a [picture.NAME] names unknown runs or fields.
void check_picture(const Plan& plan, const Section& picture);

// Returns the picture's figure of the finished cells, or nothing if there are none.
std::optional<Figure> figure_of(const Plan& plan, const Section& picture, RunStore& store);

// Draws the clients of the first configuration, if the picture has show = partition. Returns whether it has.
bool draw_partition(const Plan& plan, const Section& picture, const RunStore& store,
                    const std::vector<std::string>& files);

// Throws ConfigError, beginning with `place`, if no run records the measure's field.
void check_field(const Measure& measure, const std::string& place);

}  // namespace gossamer::experiment
