#pragma once

#include <string>

#include "pipeline/timeline.h"

namespace gossamer {

// An SVG with one time line per stage, of the first pipelines, and each stage's idle share.
std::string timeline_svg(const Timeline& timeline);

}  // namespace gossamer
