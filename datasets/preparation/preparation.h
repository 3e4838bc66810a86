#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "datasets/dataset.h"
#include "datasets/preparation/standardized.h"
#include "datasets/tables/csv_columns.h"

namespace gossamer {

class PassResults;
struct ExamplePlaces;

// data.standardize_target: a model learns (number - mean) / deviation.
struct TargetScale {
  float mean = 0;
  float deviation = 1;  // above 0

  bool is_identity() const noexcept { return mean == 0 && deviation == 1; }
  // Converts a scaled label or output back to the unit of the user's file.
  double in_units(double scaled) const noexcept { return scaled * deviation + mean; }
};

// The steps from the values of a file to a model's input, in the order of the members.
struct Preparation {
  std::vector<float> fill{};  // replaces NaN, one per feature; empty: NaN stays
  // Scales to apply in order: (x - mean) * inverse_deviation, per feature, per channel, or one for all.
  std::vector<FeatureScale> scales{};
  TargetScale target{};
};

// Facts about the files that a data set was read from.
struct DataSource {
  std::optional<std::uint64_t>
      checksum{};                     // of the examples, without noise; not set for generated or absent data
  bool held_out = false;              // the test examples were taken from the clients' own
  std::optional<FeatureKind> kind{};  // the features' kind before scaling
  TableForm form{};
  std::string label{};  // the name of a table's column of labels; empty without a header
  // Mismatches between a table and data.columns.
  struct ColumnMismatches {
    // Columns without a usable value, and columns with categories that data.columns does not list.
    std::vector<std::string> unusable, unlisted;
    std::int64_t spare_columns = 0;
    bool has_doubtful_commas = false;
  };
  ColumnMismatches misfits{};
  std::shared_ptr<PassResults> passes{};          // null unless the examples are read on demand
  std::vector<std::string> needed_offsets{};      // entries that data.offsets lacks
  std::shared_ptr<const ExamplePlaces> places{};  // null unless the examples were divided from files
};

// Returns the examples with `preparation` applied. Requires numeric features, and sizes that fit their shape.
std::shared_ptr<const ExampleSet> prepared(std::shared_ptr<const ExampleSet> examples,
                                           const Preparation& preparation);

// Returns preparation.scales merged into one: `entries` means, then as many deviations (0 if constant).
std::vector<float> combined_scale(const Preparation& preparation, std::size_t entries);

// Scales regression targets in place, in the form in which gather() writes them.
void scale_targets(const TargetScale& scale, std::size_t examples, std::int64_t* labels);

// Computes the statistics for data.missing = mean, data.standardize = true and data.standardize_target from
// `training`, except those that all clients agree on later. `dataset` is for messages. Throws like fill_of().
Preparation measure_preparation(const Options& options, const std::string& dataset,
                                std::shared_ptr<const ExampleSet> training);

// Warns if features or regression targets are far from unit scale and no setting scales them.
void warn_of_unscaled_data(const Options& options, const std::shared_ptr<const ExampleSet>& training);
// If data.standardize or data.standardize_target is true only by default, turns it off for data that is
// near 1.
Options with_needed_scales(Options options, const std::shared_ptr<const ExampleSet>& training);

}  // namespace gossamer
