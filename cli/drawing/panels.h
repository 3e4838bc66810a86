#pragma once

#include <string>
#include <vector>

#include "cli/drawing/plot_fields.h"
#include "cli/picture.h"

namespace gossamer {

// The runs behind one curve; at least one.
using Repeats = std::vector<PlottedRun>;

// Appends the mean of `values` at x. For two or more it also appends a band of one standard deviation.
void append_mean_point(Curve& curve, double x, const std::vector<double>& values);

// Returns the lowest and the highest y of curves and their bands, without each one's first `share` of points.
// Without a point, the first is above the second.
std::pair<double, double> y_extent(const std::vector<Curve>& curves, double share = 0);

// Returns a panel with readable units and ranges, for curves that are in the units of metrics.jsonl.
Panel panel_of_curves(std::vector<Curve> curves, const std::string& x_label, PlotUnit x_unit,
                      const std::string& y_label, PlotUnit y_unit, std::vector<Mark> marks = {});

// Returns a panel with a curve per series and y, styled in that order. A mean covers the rounds that all its
// runs have. A series without x (a run without privacy against epsilon) is a level line at its last value.
// A single run has marks where it changed its course.
Panel panel_of_runs(const std::vector<Repeats>& series, const PlotField& x, const std::vector<PlotField>& ys,
                    const std::string& y_label);

}  // namespace gossamer
