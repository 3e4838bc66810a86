#pragma once

#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/metrics/metrics.h"

namespace gossamer {

// A run's folder, read for drawing.
struct PlottedRun {
  std::filesystem::path folder;
  std::map<std::string, std::string> settings;  // from config.ini, if there is one
  std::vector<RoundMetrics> rounds;             // at least one

  // Returns a setting's value; empty if config.ini lacks it.
  std::string setting(const std::string& key) const;
  // Returns whether the model predicts numbers.
  bool is_regression() const;
  // Returns the name of the y field that shows run.metric.
  std::string metric_field() const;
};

// Reads a run's folder. Throws FileError if metrics.jsonl cannot be read or has no round.
PlottedRun read_plotted_run(const std::filesystem::path& folder);

// The unit of an axis. A score is at most 1, and its axis need not begin at zero.
enum class PlotUnit { none, percent, score, bytes, seconds, joules };

struct PlotField {
  using Values = std::vector<std::optional<double>>;

  std::string name;
  std::string column;  // the heading in a CSV file
  std::string label;   // the axis label, without the unit
  PlotUnit unit;
  std::function<Values(const PlottedRun&)> values;  // one per round, finite or not set
  // What the field requires, for the error about a run without values; empty if such a run is accepted.
  std::string needs{};

  bool has_values(const PlottedRun& run) const;
};

// These return a field by name, or throw ConfigError with the choices. `key` is the flag that gave the name.
PlotField x_field(const std::string& name, const std::string& key = "--x");
PlotField y_field(const std::string& name, const std::string& key = "--y");

struct PlotFields {
  std::vector<PlotField> x;
  std::vector<PlotField> y;
};

// Looks up the fields; an empty `y` means each run.metric among the runs. Throws ConfigError if no run has a
// value for a y, or if any run has no value for an x whose PlotField::needs is set.
PlotFields fields_for(const std::vector<PlottedRun>& runs, const std::vector<std::string>& x,
                      std::vector<std::string> y);

}  // namespace gossamer
