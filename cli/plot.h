#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "cli/command_line.h"
#include "cli/drawing/axis_ranges.h"
#include "core/run_folder.h"

namespace gossamer {

// One picture: a grid of panels, one column for each x and one row for each y, with a curve for each run.
// Runs that differ in nothing but their seed are one curve, their mean, in a band of one standard deviation.
// `out` says by its ending what is written: .svg, .png, .pdf, .html or .csv.
struct PlotRequest {
  std::vector<std::filesystem::path> runs;
  std::vector<std::string> x{"round"};
  std::vector<std::string> y{};  // empty: the runs' run.metric
  std::filesystem::path out = "curve.svg";
  bool each = false;   // a curve for each run, even if runs differ in nothing but their seed
  bool log_x = false;  // logarithmic x axes, for runs whose lengths differ by orders of magnitude
  AxisRanges x_ranges{}, y_ranges{};  // only for images
};

// From the words of `gossamer plot`. Throws ConfigError, with the choices, on an unknown field or ending.
PlotRequest plot_request(const CommandLine& line);

// Throws ConfigError on a request that cannot be drawn (a field that no run has), FileError on a folder
// without readable metrics.jsonl, RunError where gnuplot is missing (.html and .csv need none) or fails, or `out`
// cannot be written.
void plot(const PlotRequest& request);

// The command.
int plot_command(const CommandLine& line);

// The run's curve.svg: run.metric and loss against rounds, bytes and time. A picture is not worth a run: where
// it cannot be drawn, a warning is logged and that is all.
void draw_curve(const RunFolder& folder);

}  // namespace gossamer
