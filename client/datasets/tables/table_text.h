#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// The rows of a table in text, as spreadsheets, pandas, NumPy and R write them. What separates fields (comma,
// semicolon, tab, or blanks) follows from the first lines that are neither empty nor comments (#), or from
// `sep=;` in the first; quotes are those of RFC 4180. Rows of empty fields are passed over.
class TableText {
 public:
  // `text` outlives the reader and is UTF-8 (core/text/plain_text.h).
  explicit TableText(std::string_view text);

  struct Row {
    std::vector<std::string_view> fields;  // without blanks and quotes around them; good until the next row
    std::int64_t line = 0;                 // 1-based
    std::size_t offset = 0;                // in the text
  };
  // False at the end.
  bool next(Row& row);
  // From now on a row of empty fields counts too. So does an empty line, if `one_column` and rows follow.
  void keep_empty_rows(bool one_column) noexcept {
    keeps_empty_rows_ = true;
    keeps_empty_lines_ = one_column;
  }
  // Passes over a title and notes above the table, and over a first line of names for several columns. Says
  // how many lines that were.
  std::int64_t skip_title();

  // The number that a field stands for, if one. Where commas do not separate fields, they may stand for the
  // point.
  std::optional<double> number(std::string_view field) const;
  char separator() const noexcept { return separator_; }

 private:
  std::string_view take_field(bool& ends);

  std::string_view text_;
  char separator_ = ',';
  std::size_t at_ = 0;
  std::int64_t line_ = 1;
  std::deque<std::string> unquoted_;  // fields with doubled quotes
  bool keeps_empty_rows_ = false, keeps_empty_lines_ = false;
};

// Where commas do not separate fields, a table has decimal points or decimal commas, and the other mark
// stands between thousands: 1.234 beside 2,5 is no 1.234.
class DecimalMarks {
 public:
  // Returns an earlier number that has the other mark, if there is one.
  std::optional<std::string> note(std::string_view number);
  // A number in which the comma may mean either, if none settles it.
  std::string doubtful() const { return are_decimal_ ? std::string() : comma_; }

 private:
  std::string comma_, point_;  // the first number with each
  bool are_decimal_ = false;   // commas
};

}  // namespace gossamer
