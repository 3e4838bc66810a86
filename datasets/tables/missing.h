#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "core/options.h"
#include "datasets/dataset.h"

namespace gossamer {

// data.missing: how features without a value are treated. Readers pass them on as NaN unless they refuse
// them.
enum class MissingRule { refuse, mean, drop };
MissingRule missing_rule(const Options& options);

void add_missing_options(OptionSchema& schema);
// Throws ConfigError for a data set that has no missing values.
void check_missing(const Options& options);

// Returns whether a table's field marks a missing value, as pandas, R, spreadsheets, databases and the UCI
// repository write it.
bool is_missing(std::string_view field);
// Returns the words that is_missing() accepts.
std::span<const std::string_view> missing_words();
// Returns whether a field of a numeric column is missing. Beyond is_missing(), it accepts a dash, a point,
// "none" and spreadsheet errors, which may be names in other columns.
bool is_missing_number(std::string_view field);

// A column of categories counts as one value, however many features it has.
struct MissingCount {
  std::int64_t values = 0;
  std::int64_t all_values = 0;
  std::vector<std::uint32_t> examples;  // indices of the examples with a missing value
};
MissingCount count_missing(const ExampleSet& examples);

// Returns the fill value of each feature: data.fill, or the feature's mean over `training`. Throws
// ConfigError if data.fill has the wrong length, and FileError if a feature has no value at all; `dataset` is
// for messages.
std::vector<float> fill_of(const Options& options, std::string_view dataset, const ExampleSet& training);
// Formats fill values as the text of data.fill.
std::string fill_text(const std::vector<float>& fill);

// Returns the examples with `fill` in place of missing values. The result's shape().fill records it.
std::shared_ptr<const ExampleSet> filled(std::shared_ptr<const ExampleSet> examples, std::vector<float> fill);

}  // namespace gossamer
