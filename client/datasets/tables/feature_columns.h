#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/datasets/dataset.h"

namespace gossamer {

// A column of a table as data.columns lists it: NAME if it has numbers, or NAME=CATEGORY|CATEGORY. Each
// category is one feature: 1 in the examples that have it, and 0 in the others.
struct FeatureColumn {
  std::string name;
  std::vector<std::string> categories{};  // empty: the column has numbers
};
FeatureColumn parse_column(std::string_view text);
std::string column_text(const FeatureColumn& column);

// Names of columns are compared like this and written into a configuration, where commas separate them.
std::string plain_column_name(std::string_view name);
// The same for categories, in which letters keep their case. Those that are numbers are the same however they
// are written: 1 and 1.0.
std::string plain_category(std::string_view text, std::optional<double> number);

bool have_categories(const std::vector<std::string>& columns);
// The names of all features of such columns: NAME, or NAME=CATEGORY.
std::vector<std::string> feature_names(const std::vector<std::string>& columns);

// Examples of `codes`, which have one value per column, with the features of `columns`. A category stands
// there as its number; a missing one is NaN, as are all its features then, and one below 0 is none of them.
std::shared_ptr<const ExampleSet> with_categories(std::shared_ptr<const ExampleSet> codes,
                                                  std::vector<std::string> columns);

}  // namespace gossamer
