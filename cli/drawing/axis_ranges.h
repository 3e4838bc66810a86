#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/picture.h"

namespace gossamer {

// The ranges that a user gives the x or the y axes of a picture, in the units that these show.
struct AxisRanges {
  struct Ends {
    std::optional<double> low, high;
  };

  std::vector<Ends> ends{};  // none, one for all fields of the axis, or one per field
  std::string place{};       // the prefix of errors
};

// Parses a text such as "60:90" or "0:50, :200" for so many fields. Throws ConfigError.
AxisRanges parse_axis_ranges(const std::string& place, const std::string& text, std::size_t fields);

// Sets the ranges of a picture with a column per x and a row per y. Throws ConfigError if one cannot be
// drawn.
void set_axis_ranges(Picture& picture, const AxisRanges& x, const AxisRanges& y);

// Returns the ends of a panel's y axis, or of its curves if gnuplot chooses these.
std::pair<double, double> y_range_of(const Panel& panel);

}  // namespace gossamer
