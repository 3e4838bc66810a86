#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// Reads the rows of a text table, as spreadsheets, pandas, NumPy and R write them. The separator (comma,
// semicolon, tab, or blanks) is inferred from the first lines that are neither empty nor comments (#), or
// from `sep=;` in the first line. Quotes follow RFC 4180. Rows of empty fields are skipped.
class TableText {
 public:
  // `text` outlives the reader and is UTF-8 (core/text/plain_text.h).
  explicit TableText(std::string_view text);

  struct Row {
    std::vector<std::string_view> fields;  // trimmed and unquoted; valid until the next row is read
    std::int64_t line = 0;                 // 1-based
    std::size_t offset = 0;                // byte offset of the row in the text
  };
  // Reads the next row. Returns false at the end.
  bool next(Row& row);
  // Makes next() return rows of empty fields too, and with `one_column` also empty lines that rows follow.
  void keep_empty_rows(bool one_column) noexcept {
    keeps_empty_rows_ = true;
    keeps_empty_lines_ = one_column;
  }
  // Skips a title and notes above the table, and a first header line that names groups of columns. Returns
  // the number of skipped lines.
  std::int64_t skip_title();

  // Parses a field as a number; not set if it is not numeric. Unless commas separate the fields, a decimal
  // comma is accepted.
  std::optional<double> number(std::string_view field) const;
  char separator() const noexcept { return separator_; }

 private:
  std::string_view take_field(bool& ends);

  std::string_view text_;
  char separator_ = ',';
  std::size_t at_ = 0;
  std::int64_t line_ = 1;
  std::deque<std::string> unquoted_;  // storage for fields whose doubled quotes were undone
  bool keeps_empty_rows_ = false, keeps_empty_lines_ = false;
};

// Detects mixed decimal marks in a table that is not comma-separated. One mark is decimal and the other
// separates thousands: beside 2,5 the field 1.234 does not mean 1.234.
class DecimalMarks {
 public:
  // Records a number's mark. Returns an earlier number that has the other mark, if there is one.
  std::optional<std::string> note(std::string_view number);
  // Returns a number whose comma may be decimal or separate thousands; empty if there is no doubt.
  std::string doubtful() const { return are_decimal_ ? std::string() : comma_; }

 private:
  std::string comma_, point_;  // the first number seen with each mark
  bool are_decimal_ = false;   // a number has proved that commas are decimal marks
};

}  // namespace gossamer
