#pragma once

// Expands an experiment's file into the configurations that it asks for.
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/experiment/file.h"
#include "cli/experiment/measure.h"

namespace gossamer::experiment {

// The settings that a run is given, each value in its canonical form.
using Keys = std::map<std::string, std::string>;
// The one key that is no setting: the Python script that makes the run in place of the CLI.
inline constexpr const char* kScriptKey = "script";

// The flags that change an experiment.
struct PlanOverrides {
  bool quick = false;
  std::string seeds{};
  std::string only{};
  std::string set{};

  bool changes_nothing() const { return !quick && seeds.empty() && only.empty() && set.empty(); }
};

// A cell's place on one axis of its sweep.
struct Coordinate {
  std::string axis;
  std::string value;
  std::string label;
};

// A search for the best values of settings: a trial run per combination, on held-out training examples.
struct SettingSearch {
  std::vector<std::string> keys;
  Measure by;
  std::vector<Keys> trials{};
};

// The flags of `gossamer pca`.
struct PcaFlags {
  std::string count;
  std::string noise;
};

// One configuration of a sweep, run once per seed.
struct Cell {
  std::vector<Coordinate> coordinates{};
  Keys keys{};                  // the settings, with the first seed and a search's first values
  std::vector<Keys> by_seed{};  // with {seed}: per seed, the settings that differ from `keys`
  std::optional<SettingSearch> search{};
  std::int64_t seeds = 1;
  std::optional<PcaFlags> directions{};
  std::string download{};       // the data's name in get_data.sh, if it is not data.dataset
  std::string test_examples{};  // the test set's size in the data that was intended; empty for any

  // Returns the cell's coordinate on an axis, or null if the sweep has no such axis.
  const Coordinate* coordinate_on(const std::string& axis) const;
};

struct Sweep {
  std::string name;
  std::string title{};
  std::vector<Measure> measures{};
  std::string columns{};      // the axis whose values are the columns of the sweep's table, or empty
  std::vector<Cell> cells{};  // never empty; the last axis changes fastest
  Keys common{};              // what choose_common_settings() has given to cells, in words
};

struct Plan {
  Experiment experiment;
  PlanOverrides request;
  std::vector<Sweep> sweeps{};
};

// Expands all sweeps. `defaults` is a configuration with nothing set. Throws ConfigError with file and line.
Plan make_plan(const Experiment& experiment, const PlanOverrides& request, const Options& defaults);

// Returns a name such as "undivided(method=easgd, tau=4)".
std::string cell_name(const Sweep& sweep, const Cell& cell);

// Returns one configuration per seed of a cell. `trial` is the winner of its search, if it has one.
std::vector<Keys> runs_per_seed(const Cell& cell, std::size_t trial);

// Parses the measure `text`. Throws ConfigError with the place of `setting`.
Measure parse_measure_setting(const Setting& setting, const std::string& text);

}  // namespace gossamer::experiment
