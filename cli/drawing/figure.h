#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "cli/picture.h"

namespace gossamer {

// The configuration behind a curve.
struct Provenance {
  std::vector<std::string> runs;                           // the runs' folders
  std::string configuration;                               // the first run's config.ini; empty without one
  std::map<std::string, std::vector<std::string>> values;  // per setting, its distinct values among the runs
};

// Panels that share a legend. draw(figure.picture, "a.svg") writes them as a picture, write_page() as charts.
struct Figure {
  std::string title;
  Picture picture;                  // its legend names every series
  std::vector<Provenance> sources;  // one per series
};

// One curve: a run, or the mean of several in a band of one standard deviation.
struct RunSeries {
  std::string name;
  std::vector<std::filesystem::path> runs;
  std::string panel{};  // the panel's title; different panels are drawn side by side, on equal axes
};

// The fields to plot, as in `gossamer plot`. A figure has a column of panels per x, and a row per y.
struct Axes {
  std::vector<std::string> x{"round"};
  std::vector<std::string> y{};  // empty: the runs' run.metric
  bool log_x = false;
};

// Throws ConfigError with the choices if a field is unknown. `x_key` and `y_key` name the axes in the error.
void check_axes(const Axes& axes, const std::string& x_key, const std::string& y_key);

// Plots runs. Throws FileError if a metrics.jsonl is unreadable, ConfigError if no run has a field's values.
Figure figure_of_runs(std::string title, const std::vector<RunSeries>& series, const Axes& axes);

// The results at one value of a swept setting, such as the best accuracy at one tau.
struct SweepPoint {
  double x;
  std::vector<double> values;  // one per seed, in the units of metrics.jsonl; if any is not finite, no point
};

struct SweepSeries {
  std::string name;
  std::vector<SweepPoint> points;
  std::vector<std::filesystem::path> runs{};  // the folders of the points' runs
};

struct SweepAxes {
  std::string x_label;
  std::string y_label;
  bool percent = false;  // values from 0 to 1 are shown in percent
  bool log_x = false;
};

// Returns a figure of one panel, with a tick at each x.
Figure figure_of_sweep(std::string title, const std::vector<SweepSeries>& series, const SweepAxes& axes);

}  // namespace gossamer
