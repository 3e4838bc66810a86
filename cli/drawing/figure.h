#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "cli/picture.h"

namespace gossamer {

// The configuration behind a curve.
struct Provenance {
  std::vector<std::string> runs;                           // folders
  std::string configuration;                               // config.ini of the first; empty if there is none
  std::map<std::string, std::vector<std::string>> values;  // per key, its different values among the runs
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
  std::string panel{};  // a title; series with different ones are drawn side by side, on equal axes
};

// A column of panels per x and a row per y; the fields are those of `gossamer plot`.
struct Axes {
  std::vector<std::string> x{"round"};
  std::vector<std::string> y{};  // empty: the runs' run.metric
  bool log_x = false;
};

// Throws ConfigError with the choices if a field is unknown. `x_key` and `y_key` name the axes in it.
void check_axes(const Axes& axes, const std::string& x_key, const std::string& y_key);

// Throws FileError if a folder has no readable metrics.jsonl, ConfigError if no run has a value for a field.
Figure figure_of_runs(std::string title, const std::vector<RunSeries>& series, const Axes& axes);

// A result against a swept key, such as the best accuracy against tau.
struct SweepPoint {
  double x;
  std::vector<double> values;  // one per seed, in the units of metrics.jsonl; those not finite void the point
};

struct SweepSeries {
  std::string name;
  std::vector<SweepPoint> points;
  std::vector<std::filesystem::path> runs{};  // behind the points
};

struct SweepAxes {
  std::string x_label;
  std::string y_label;
  bool percent = false;  // values from 0 to 1 are shown in percent
  bool log_x = false;
};

// One panel with a tick at each x.
Figure figure_of_sweep(std::string title, const std::vector<SweepSeries>& series, const SweepAxes& axes);

}  // namespace gossamer
