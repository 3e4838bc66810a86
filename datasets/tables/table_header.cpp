#include "datasets/tables/table_header.h"

#include <algorithm>
#include <cmath>
#include <string>
#include <string_view>

#include "datasets/tables/column_kinds.h"
#include "datasets/tables/csv.h"
#include "datasets/tables/missing.h"

namespace gossamer {
namespace {

using Fields = std::vector<std::string_view>;

// Returns whether a row is 0, 1, 2, ..., as pandas names an array's columns after its unnamed index column.
bool counts_from_zero(const Fields& fields) {
  constexpr std::size_t kFewest = 4;  // a shorter row, such as 0,1,2, may be data
  const std::size_t first = !fields.empty() && fields[0].empty() ? 1 : 0;
  for (std::size_t i = first; i < fields.size(); ++i) {
    if (fields[i] != std::to_string(i - first)) return false;
  }
  return fields.size() >= kFewest;
}

// Returns the finite numbers among the fields, in ascending order.
std::vector<double> sorted_numbers(const TableText& text, const Fields& fields) {
  std::vector<double> numbers;
  for (const std::string_view field : fields) {
    if (const auto number = text.number(field); number && std::isfinite(*number)) numbers.push_back(*number);
  }
  std::ranges::sort(numbers);
  return numbers;
}

// Returns whether the first line is a header: words above numbers, or above other words than those of the
// rows. A word for a missing value does not count as a name.
bool is_header(const TableText& text, const Fields& first, const Fields& second) {
  const auto is_word = [&](std::string_view field) {
    return !text.number(field) && !is_missing_number(field);
  };
  if (std::ranges::all_of(first, [&](std::string_view field) { return field.empty() || is_word(field); }))
    return !is_example(text, first);
  if (counts_from_zero(first)) return true;
  // Numbers may be column names too, if they are distinct and not negative.
  const std::vector<double> numbers = sorted_numbers(text, first);
  const bool may_be_names =
      numbers.empty() || (numbers.front() >= 0 && std::ranges::adjacent_find(numbers) == numbers.end());
  for (std::size_t i = 0; i < std::min(first.size(), second.size()); ++i) {
    if (is_word(first[i]) && text.number(second[i])) return may_be_names;
  }
  return false;
}

}  // namespace

bool begins_with_names(const TableText& rows) {
  TableText ahead(rows);
  TableText::Row row;
  if (!ahead.next(row)) return false;
  const std::vector<std::string> first(row.fields.begin(), row.fields.end());
  const bool more = ahead.next(row);
  return is_header(rows, Fields(first.begin(), first.end()), more ? row.fields : Fields{});
}

bool has_odd_numbers(const TableText& text, const std::vector<std::string_view>& names) {
  const std::vector<double> numbers = sorted_numbers(text, names);
  for (std::size_t i = 1; i < numbers.size(); ++i) {
    if (numbers[i] != numbers[i - 1] + 1) return true;
  }
  return numbers.size() == 1;
}

bool repeats_header(const TableText& text, const std::vector<std::string>& header,
                    const std::vector<std::string_view>& row) {
  return std::ranges::equal(header, row) && sorted_numbers(text, row).size() < row.size();
}

std::vector<bool> blank_columns(TableText rows) {
  TableText::Row row;
  if (!rows.next(row)) return {};
  std::vector<bool> blank;
  blank.reserve(row.fields.size());
  for (const std::string_view field : row.fields) blank.push_back(field.empty());
  while (std::ranges::contains(blank, true) && rows.next(row)) {
    for (std::size_t i = 0; i < std::min(blank.size(), row.fields.size()); ++i)
      blank[i] = blank[i] && row.fields[i].empty();
  }
  return blank;
}

}  // namespace gossamer
