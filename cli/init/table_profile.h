#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer::init {

// Statistics of one column over all files. Memory does not grow with the rows.
struct ColumnProfile {
  struct Value {
    std::int64_t count = 0;
    std::size_t order = 0;  // rank by first appearance
    std::optional<double> number{};
  };

  std::string heading;            // as in the file; empty without a header
  std::string name;               // the name in settings: the plain heading, or the column's number from 1
  std::size_t most_values = 300;  // exceeds the most categories that a feature may have

  std::int64_t numbers = 0;
  std::int64_t words = 0;   // fields that are neither numbers nor missing
  std::int64_t dashes = 0;  // fields such as "-": missing in a column of numbers, but values in one of words
  std::string first_word{};
  std::string with_signs{};  // a sample date, price or percentage, if the column consists of such

  bool are_whole = true;  // all numbers are integers
  double least = 0, most = 0, last = 0;
  std::int64_t steps_of_one = 0;  // how often a number was the previous one plus 1

  // The distinct fields, until there are most_values of them. `sampled` counts the fields seen until then.
  std::map<std::string, Value, std::less<>> values{};
  std::int64_t sampled = 0;
  std::uint64_t pattern = 0;  // a hash that is equal for two columns whose fields correspond one to one

  void add(std::string_view field, std::optional<double> number);

  bool knows_all_distinct_values() const noexcept { return values.size() < most_values; }
  bool is_text() const noexcept { return words > numbers; }
  std::int64_t present() const noexcept { return numbers + words + (is_text() ? dashes : 0); }
  // Returns the distinct values in ascending order, numbers first. 1 and 1.0 count as one.
  std::vector<std::string> sorted_distinct_values() const;
  // Returns the mean number of rows per distinct value, which is near 1 for identifiers and measurements.
  double rows_per_value() const;
};

struct TableProfile {
  bool has_header = false;
  std::int64_t rows = 0;
  std::vector<ColumnProfile> columns;
};

// Profiles CSV files, whose columns are matched by heading, or else by position. Skips rows of another width,
// which the data set's reader refuses with their line. The column named `label` may have as many values as
// there may be classes. Throws FileError.
TableProfile profile_tables(const std::vector<std::filesystem::path>& files,
                            const std::optional<std::string>& label = {});

}  // namespace gossamer::init
