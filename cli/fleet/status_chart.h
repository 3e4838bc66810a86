#pragma once

#include <string>
#include <utility>
#include <vector>

#include "core/types.h"

namespace gossamer {

struct StatusCurve {
  std::string label;                             // HTML, already escaped
  std::vector<std::pair<Round, double>> points;  // finite, by ascending rounds
};

// Returns a chart of one or two curves, with axes that fit their points; empty without a point. It is plain
// SVG, since the status page runs no script, and gnuplot is too slow for each request.
std::string status_chart(const std::vector<StatusCurve>& curves, bool in_percent);

}  // namespace gossamer
