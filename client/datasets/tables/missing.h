#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "client/datasets/dataset.h"
#include "core/options.h"

namespace gossamer {

// data.missing: how features without a value are treated. Readers pass them on as NaN unless they refuse
// them.
enum class MissingRule { refuse, mean, drop };
MissingRule missing_rule(const Options& options);

void add_missing_options(OptionSchema& schema);
// Throws ConfigError for a data set that has no missing values.
void check_missing(const Options& options);

// Whether a field of a table says that its value is missing, as pandas, R, spreadsheets, databases and the
// UCI repository write it.
bool is_missing(std::string_view field);
// All such fields.
std::span<const std::string_view> missing_words();
// The same for columns of numbers, in which a dash, a point, "none" or a spreadsheet's error say so too.
// Elsewhere these may be names.
bool is_missing_number(std::string_view field);

struct MissingCount {
  std::int64_t values = 0;
  std::vector<std::uint32_t> examples;  // with at least one
};
MissingCount count_missing(const ExampleSet& examples);

// What stands in for a missing value of each feature: data.fill, or its mean over these examples. Throws
// ConfigError if data.fill has another number of values, and FileError if a feature has none at all;
// `dataset` is for messages.
std::vector<float> fill_of(const Options& options, std::string_view dataset, const ExampleSet& training);
// As data.fill is written.
std::string fill_text(const std::vector<float>& fill);

// The examples with these in place of missing values, which shape().fill keeps.
std::shared_ptr<const ExampleSet> filled(std::shared_ptr<const ExampleSet> examples, std::vector<float> fill);

}  // namespace gossamer
