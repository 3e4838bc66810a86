#include "datasets/tables/column_kinds.h"

#include <algorithm>
#include <array>
#include <cmath>

#include "datasets/tables/missing.h"

namespace gossamer {
namespace {

constexpr int kJudgedRows = 1000;

bool is_number(const TableText& text, std::string_view field) {
  const auto value = text.number(field);
  return value && std::isfinite(*value);
}

// Returns whether a field is groups of digits with separators or signs of money, percent or angles: $1,200,
// 45 %, 2024-01-31, 12:30. A range (20-29) or a bound (3+) counts as a category instead.
bool is_number_with_symbols(std::string_view field) {
  constexpr std::array<std::string_view, 8> kSigns{"$", "%", "€", "£", "¥", "°", "'", ","};
  const auto is_letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_'; };
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  std::size_t groups = 0;
  for (std::size_t i = 0; i < field.size(); ++i)
    groups += is_digit(field[i]) && (i == 0 || !is_digit(field[i - 1])) ? 1 : 0;
  // A T does not count as a letter among four or more groups of digits, as in 2024-01-31T12:30.
  const std::size_t time = field.find('T');
  const bool has_letters =
      std::ranges::any_of(field.substr(0, time), is_letter) || (time != std::string_view::npos && groups < 4);
  if (groups == 0 || has_letters) return false;
  return groups > 2 || field.contains(':') ||
         std::ranges::any_of(kSigns, [&](std::string_view sign) { return field.contains(sign); });
}

}  // namespace

bool is_example(TableText rows, const std::vector<std::string_view>& first) {
  TableText::Row row;
  rows.next(row);
  bool again = false;
  for (int judged = 0; judged < kJudgedRows && rows.next(row); ++judged) {
    for (std::size_t i = 0; i < std::min(first.size(), row.fields.size()); ++i) {
      if (!first[i].empty() && is_number(rows, row.fields[i])) return false;
      again = again || (!first[i].empty() && first[i] == row.fields[i]);
    }
  }
  return again;
}

std::vector<ColumnKind> find_kinds(TableText rows, const std::vector<std::size_t>& columns) {
  struct Counts {
    int words = 0, numbers = 0, with_signs = 0;
  };
  std::vector<ColumnKind> kinds(columns.size());
  std::vector<Counts> counts(columns.size());
  const auto is_open = [](const Counts& count) {
    return count.words + count.numbers + count.with_signs == 0;
  };
  TableText::Row row;
  for (int judged = 0; rows.next(row); ++judged) {
    if (judged >= kJudgedRows && std::ranges::none_of(counts, is_open)) break;
    for (std::size_t i = 0; i < columns.size(); ++i) {
      if (columns[i] >= row.fields.size()) continue;
      const std::string_view field = row.fields[columns[i]];
      if (is_missing_number(field)) continue;
      if (is_number(rows, field)) {
        ++counts[i].numbers;
      } else if (is_number_with_symbols(field)) {
        if (counts[i].with_signs++ == 0) kinds[i].with_signs = field;
      } else {
        ++counts[i].words;
      }
    }
  }
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const Counts& count = counts[i];
    kinds[i].is_categorical = count.words > count.numbers + count.with_signs;
    if (count.numbers > 0 || kinds[i].is_categorical) kinds[i].with_signs.clear();
  }
  return kinds;
}

}  // namespace gossamer
