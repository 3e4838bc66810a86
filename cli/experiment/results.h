#pragma once

// Reads the state and the results of a cell's runs.
#include <optional>
#include <string>
#include <vector>

#include "cli/experiment/store.h"

namespace gossamer::experiment {

// Returns the trial that has won the cell's search, the first of equals; 0 without a search, and nothing
// while a trial is missing. Throws ConfigError if the trials have not recorded the search's measure.
std::optional<std::size_t> winning_trial(const Cell& cell, RunStore& store);

// Returns one configuration per seed of the cell; empty unless all its runs have ended.
std::vector<Keys> finished_runs(const Cell& cell, RunStore& store);

// The values of a measure over the seeds of a cell.
struct SeedValues {
  std::vector<double> values{};
  std::size_t diverged = 0;

  double mean() const;
  // Returns the standard deviation; 0 with one seed, or with a value that is not finite.
  double deviation() const;
};

// Returns a measure's values for a cell, or nothing unless the runs of all seeds have ended.
std::optional<SeedValues> values_over_seeds(const Cell& cell, const Measure& measure, RunStore& store);

// Formats a sample for verdicts.csv: "59.20 ± 0.41%", "241857222", "diverged in 2 of 3".
std::string to_text(const SeedValues& sample, const Measure& measure);

// Formats a sample for readers, with three digits (two for rounds) and a unit: "242 MB", "12.1 s".
std::string rounded_text(const SeedValues& sample, const Measure& measure, int more_digits = 0);

// Returns a heading such as "final test accuracy" or "rounds to 97%".
std::string measure_heading(const Measure& measure);

}  // namespace gossamer::experiment
