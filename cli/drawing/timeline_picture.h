#pragma once

#include <string>

#include "pipeline/timeline.h"

namespace gossamer {

// Returns an SVG with a timeline and the idle share of each stage of the first pipelines.
std::string timeline_svg(const Timeline& timeline);

}  // namespace gossamer
