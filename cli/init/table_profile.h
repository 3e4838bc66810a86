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
    std::size_t order = 0;  // by first appearance
    std::optional<double> number{};
  };
  static constexpr std::size_t kMostValues = 300;  // more than a column may have categories

  std::string heading;  // as in the file; empty without a header
  std::string name;     // as keys name it: the plain heading, or its number from 1

  std::int64_t numbers = 0;
  std::int64_t words = 0;   // fields that are neither numbers nor missing
  std::int64_t dashes = 0;  // fields that are missing among numbers, but names among words
  std::string first_word{};
  std::string with_signs{};  // a date, price or share, if the column consists of such

  bool are_whole = true;  // the numbers
  double least = 0, most = 0, last = 0;
  std::int64_t steps_of_one = 0;  // from one number to the next

  // The different fields, until there are kMostValues of them; `sampled` fields had been seen by then.
  std::map<std::string, Value, std::less<>> values{};
  std::int64_t sampled = 0;
  std::uint64_t pattern = 0;  // equal for two columns whose fields correspond one to one

  void add(std::string_view field, std::optional<double> number);

  bool has_all_values() const noexcept { return values.size() < kMostValues; }
  bool is_text() const noexcept { return words > numbers; }
  std::int64_t present() const noexcept { return numbers + words + (is_text() ? dashes : 0); }
  // The different values in ascending order, numbers first. 1 and 1.0 are one.
  std::vector<std::string> distinct() const;
  // On average; near 1 for identifiers and measurements.
  double rows_per_value() const;
};

struct TableProfile {
  bool has_header = false;
  std::int64_t rows = 0;
  std::vector<ColumnProfile> columns;
};

// Columns of several files are matched by their headings, or else by position. Rows of another width are
// passed over: the data set's reader refuses them with their line. Throws FileError.
TableProfile profile_tables(const std::vector<std::filesystem::path>& files);

}  // namespace gossamer::init
