#pragma once

#include <algorithm>
#include <cstddef>
#include <limits>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

// data.offsets: examples are 32-bit floats, which have seven digits. So a number whose digits lie mostly in
// a constant, such as a Unix time, has that constant subtracted in 64 bits when it is read.
namespace gossamer {

// The entry of data.offsets for the number to learn.
inline constexpr std::string_view kTargetOffset = "data.label";

class Offsets {
 public:
  Offsets() = default;
  // Parses a value of data.offsets. Throws ConfigError.
  explicit Offsets(const std::string& text);

  // Returns one offset per column, or none if no column has one. `columns` are as data.columns lists them,
  // or empty if they have no names.
  std::vector<double> of_columns(const std::vector<std::string>& columns, std::size_t count) const;
  double of_target() const;
  // Throws ConfigError for an entry that names none of these columns, nor a target.
  void check(const std::vector<std::string>& columns, std::size_t count, bool has_target) const;

 private:
  std::string text_;
  std::map<std::string, double, std::less<>> values_;
};

// The extremes of a column's numbers, after its offset. NaN is skipped.
struct NumberRange {
  double least = std::numeric_limits<double>::infinity(), most = -std::numeric_limits<double>::infinity();

  void add(const NumberRange& other) {
    least = std::min(least, other.least);
    most = std::max(most, other.most);
  }
  void add(double value) { add({value, value}); }
};

// Extends each range of `all` by the one of a further file.
void join_ranges(std::vector<NumberRange>& all, std::span<const NumberRange> more);

// Returns the entries of data.offsets for the columns and the target whose differences floats would lose.
std::vector<std::string> needed_offsets(const std::vector<std::string>& columns,
                                        std::span<const NumberRange> ranges, const NumberRange& target);

}  // namespace gossamer
