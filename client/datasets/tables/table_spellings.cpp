#include "client/datasets/tables/table_spellings.h"

#include <algorithm>
#include <functional>
#include <set>
#include <string>

#include "client/datasets/feature_columns.h"
#include "client/datasets/missing.h"
#include "core/plain_text.h"

namespace gossamer {
namespace {

// The field with the blanks that TableText has cut off. One with doubled quotes lies outside of the text.
std::string_view with_outer_blanks(std::string_view field, std::string_view text, char separator) {
  const std::less<> is_before;
  if (is_before(field.data(), text.data()) || !is_before(field.data(), text.data() + text.size()))
    return field;
  const auto is_blank = [&](char c) { return (c == ' ' || c == '\t') && c != separator; };
  auto begin = static_cast<std::size_t>(field.data() - text.data());
  std::size_t end = begin + field.size();
  while (begin > 0 && is_blank(text[begin - 1])) --begin;
  while (end < text.size() && is_blank(text[end])) ++end;
  return text.substr(begin, end - begin);
}

std::string category_of_spelling(const TableText& text, const std::string& spelling) {
  std::string field = plain_text(spelling);
  field.erase(0, field.find_first_not_of(" \t"));
  field.erase(field.find_last_not_of(" \t") + 1);
  return is_missing(field) ? field : plain_category(field, text.number(field));
}

}  // namespace

void note_spellings(std::string_view typed, CsvTable& table) {
  constexpr std::size_t kMostSpellings = 100'000;
  std::vector<std::size_t> places;
  std::set<std::string> categories;
  for (std::size_t i = 0; i < table.names.size(); ++i) {
    const FeatureColumn column = parse_column(table.names[i]);
    if (!column.categories.empty()) places.push_back(static_cast<std::size_t>(table.form.features[i]));
    categories.insert(column.categories.begin(), column.categories.end());
  }
  if (places.empty()) return;
  TableText rows(typed);
  std::set<std::string, std::less<>> seen;
  for (TableText::Row row; rows.next(row) && seen.size() < kMostSpellings;) {
    for (const std::size_t place : places) {
      if (place >= row.fields.size()) continue;
      const std::string_view field = with_outer_blanks(row.fields[place], typed, rows.separator());
      if (!seen.contains(field)) seen.emplace(field);
    }
  }
  for (const std::string& spelling : seen) {
    const std::string category = category_of_spelling(rows, spelling);
    if (category != spelling && (categories.contains(category) || is_missing(category)))
      table.form.spellings.emplace(spelling, category);
  }
}

}  // namespace gossamer
