#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "datasets/dataset.h"

namespace gossamer {

// A column of a table as data.columns lists it: NAME if it has numbers, or NAME=CATEGORY|CATEGORY. Each
// category is one feature: 1 in the examples that have it, and 0 in the others.
struct FeatureColumn {
  std::string name;
  std::vector<std::string> categories{};  // empty: the column has numbers
};
FeatureColumn parse_column(std::string_view text);
std::string column_text(const FeatureColumn& column);

// Returns the normalized column name that is compared, and written into comma-separated settings.
std::string plain_column_name(std::string_view name);
// Returns the normalized name of a category, in which letters keep their case. Equal numbers, such as 1 and
// 1.0, get the same name.
std::string plain_category(std::string_view text, std::optional<double> number);

bool have_categories(const std::vector<std::string>& columns);
// Returns the names of all features of these columns: NAME, or NAME=CATEGORY.
std::vector<std::string> feature_names(const std::vector<std::string>& columns);

// Returns `codes`, which has one value per column, with the categories of `columns` one-hot encoded. A code
// is the number of a category; NaN makes all the column's features NaN, and a negative code makes them 0.
std::shared_ptr<const ExampleSet> with_categories(std::shared_ptr<const ExampleSet> codes,
                                                  std::vector<std::string> columns);

}  // namespace gossamer
