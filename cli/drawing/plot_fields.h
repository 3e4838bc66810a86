#pragma once

#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/metrics.h"

namespace gossamer {

// A run's folder, read for drawing.
struct PlottedRun {
  std::filesystem::path folder;
  std::map<std::string, std::string> settings;  // from config.ini, if there is one
  std::vector<RoundMetrics> rounds;             // at least one

  // Empty if config.ini lacks the key.
  std::string setting(const std::string& key) const;
  // Returns whether the model predicts numbers.
  bool is_regression() const;
  // The y field of run.metric.
  std::string metric_field() const;
};

// Throws FileError if metrics.jsonl cannot be read or has no round.
PlottedRun read_plotted_run(const std::filesystem::path& folder);

// A score is at most 1, and is not read against zero.
enum class PlotUnit { none, percent, score, bytes, seconds, joules };

struct PlotField {
  using Values = std::vector<std::optional<double>>;

  std::string name;
  std::string column;  // its heading in a CSV
  std::string label;   // its axis, without the unit
  PlotUnit unit;
  std::function<Values(const PlottedRun&)> values;  // one per round, finite or not set
  std::string needs{};                              // if not empty, a run without values is refused for this

  bool has_values(const PlottedRun& run) const;
};

// Throw ConfigError with the choices if the name is unknown; `key` is the flag or key that gave it.
PlotField x_field(const std::string& name, const std::string& key = "--x");
PlotField y_field(const std::string& name, const std::string& key = "--y");

struct PlotFields {
  std::vector<PlotField> x;
  std::vector<PlotField> y;
};

// Without names for y: each run.metric among the runs. Throws ConfigError if no run has a value for a y, or a
// run lacks what an x needs.
PlotFields fields_for(const std::vector<PlottedRun>& runs, const std::vector<std::string>& x,
                      std::vector<std::string> y);

}  // namespace gossamer
