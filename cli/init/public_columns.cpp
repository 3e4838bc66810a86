#include "cli/init/public_columns.h"

#include <cmath>
#include <optional>
#include <string_view>

#include "core/error.h"
#include "core/text/parsing.h"
#include "core/text/text.h"
#include "datasets/tables/feature_columns.h"

namespace gossamer::init {
namespace {

std::optional<double> finite_number(std::string_view text) {
  const auto value = parse_number<double>(trimmed(text));
  return value && std::isfinite(*value) ? value : std::nullopt;
}

void add_feature(PublicColumns& all, double mean, double deviation) {
  all.mean.push_back(shortest_float(static_cast<float>(mean)));
  all.deviation.push_back(shortest_float(static_cast<float>(deviation)));
}

// Adds a column NAME=LOW..HIGH, with a scale that maps its range to -2 to 2, like a standardized feature.
void add_column_with_range(PublicColumns& all, const std::string& entry) {
  const std::string_view range = std::string_view(entry).substr(entry.find('=') + 1);
  const std::size_t dots = range.find("..");
  // Refuse 0...5, which could end at 5 or at .5.
  const bool has_two_ends = dots != range.npos && dots == range.rfind("..");
  const std::optional<double> low = finite_number(range.substr(0, dots));
  const std::optional<double> high = has_two_ends ? finite_number(range.substr(dots + 2)) : std::nullopt;
  if (!low || !high || *low >= *high)
    throw ConfigError("data.columns: " + entry +
                      ": expected a range from low to high, as in age=20..90, or two or more categories, as "
                      "in sex=F|M");
  add_feature(all, (*low + *high) / 2, (*high - *low) / 4);
  all.has_ranges = true;
}

}  // namespace

PublicColumns parse_public_columns(const std::string& text) {
  PublicColumns all;
  if (text.empty()) return all;
  double last_number = -1;
  for (const std::string& entry : split(text)) {
    FeatureColumn column = parse_column(entry);
    if (column.name.empty())
      throw ConfigError("data.columns = " + text + ": a column has no name; expected its name or number");
    // Column numbers must rise: a table without a header is read in file order, so the ranges would otherwise
    // scale the wrong columns.
    if (const std::optional<double> number = finite_number(column.name)) {
      if (*number <= last_number)
        throw ConfigError("data.columns: " + entry + ": expected numbered columns in rising order");
      last_number = *number;
    }
    const std::size_t count = column.categories.size();
    if (count == 0) {
      all.bare.push_back(column.name);
    } else if (count == 1) {
      add_column_with_range(all, entry);
      column.categories.clear();
    } else {
      for (std::size_t i = 0; i < count; ++i) add_feature(all, 1 / static_cast<double>(count), 1);
    }
    all.columns.push_back(column_text(column));
  }
  return all;
}

}  // namespace gossamer::init
