#pragma once

#include <string>
#include <vector>

namespace gossamer::init {

// The columns of a table as the user describes them, and the feature scale that follows from their ranges.
struct PublicColumns {
  std::vector<std::string> columns;          // as data.columns lists them, without ranges
  std::vector<std::string> mean, deviation;  // per feature; incomplete if any column is bare
  std::vector<std::string> bare;             // names with neither a range nor categories
  bool has_ranges = false;
};

// Parses data.columns, in which a column of numbers may be NAME=LOW..HIGH. Throws ConfigError.
PublicColumns parse_public_columns(const std::string& text);

}  // namespace gossamer::init
