#include "cli/init/table_profile.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <set>
#include <utility>

#include "core/error.h"
#include "core/text/plain_text.h"
#include "datasets/files/data_file.h"
#include "datasets/tables/column_kinds.h"
#include "datasets/tables/csv.h"
#include "datasets/tables/feature_columns.h"
#include "datasets/tables/missing.h"
#include "datasets/tables/table_header.h"
#include "datasets/tables/table_text.h"

namespace gossamer::init {
namespace {

// Returns the profile's column for each field of a file's first row. New headings get new columns.
std::vector<std::size_t> match_columns(TableProfile& table, const std::vector<std::string_view>& first) {
  std::multimap<std::string, std::size_t> unmatched;
  for (std::size_t i = 0; i < table.columns.size(); ++i) unmatched.emplace(table.columns[i].name, i);
  std::vector<std::size_t> places;
  for (std::size_t i = 0; i < first.size(); ++i) {
    std::string name = table.has_header ? plain_column_name(first[i]) : std::to_string(i + 1);
    if (const auto found = unmatched.lower_bound(name); found != unmatched.end() && found->first == name) {
      places.push_back(found->second);
      unmatched.erase(found);
      continue;
    }
    places.push_back(table.columns.size());
    table.columns.push_back({table.has_header ? std::string(first[i]) : "", std::move(name)});
  }
  return places;
}

void add_file(TableProfile& table, const std::filesystem::path& file,
              const std::optional<std::string>& label) {
  const auto bytes = read_table_file(file);
  std::string converted;
  TableText rows(plain_view({reinterpret_cast<const char*>(bytes.data()), bytes.size()}, converted));
  rows.skip_title();
  const bool named = begins_with_names(rows);
  TableText ahead(rows);
  TableText::Row row;
  if (!ahead.next(row)) throw FileError(file.string() + ": empty; expected rows with features and a label");
  if (table.columns.empty()) table.has_header = named;
  if (named != table.has_header)
    throw FileError(file.string() + (named ? ": has a header" : ": has no header") +
                    ", unlike the files before it; give all of them the same header");
  const std::vector<std::size_t> places = match_columns(table, row.fields);
  for (ColumnProfile& column : table.columns) {
    if (column.name == label) column.most_values = kMostClasses;
  }
  const std::vector<std::string> header(row.fields.begin(), row.fields.end());
  if (named) rows.next(row);

  std::vector<std::size_t> fields(places.size());
  std::iota(fields.begin(), fields.end(), std::size_t{0});
  const std::vector<ColumnKind> kinds = find_kinds(rows, fields);
  for (const std::size_t i : fields) {
    if (!kinds[i].with_signs.empty()) table.columns[places[i]].with_signs = kinds[i].with_signs;
  }
  while (rows.next(row)) {
    if (row.fields.size() != places.size() || (named && repeats_header(rows, header, row.fields))) continue;
    ++table.rows;
    for (const std::size_t i : fields)
      table.columns[places[i]].add(row.fields[i], rows.number(row.fields[i]));
  }
}

}  // namespace

void ColumnProfile::add(std::string_view field, std::optional<double> number) {
  if (number && !std::isfinite(*number)) number.reset();
  if (number) {
    are_whole = are_whole && *number == std::floor(*number);
    if (numbers > 0 && *number == last + 1) ++steps_of_one;
    least = numbers == 0 ? *number : std::min(least, *number);
    most = numbers == 0 ? *number : std::max(most, *number);
    last = *number;
    ++numbers;
  } else if (is_missing(field)) {
    return;
  } else if (is_missing_number(field)) {
    ++dashes;
  } else if (words++ == 0) {
    first_word = field;
  }
  if (!knows_all_distinct_values()) return;
  auto found = values.find(field);
  if (found == values.end()) found = values.emplace(field, Value{0, values.size(), number}).first;
  ++found->second.count;
  ++sampled;
  constexpr std::uint64_t kPrime = 1'099'511'628'211;
  pattern = pattern * kPrime + found->second.order + 1;
}

std::vector<std::string> ColumnProfile::sorted_distinct_values() const {
  std::set<double> of_numbers;
  std::vector<std::string> of_words;
  for (const auto& [text, value] : values) {
    if (value.number) {
      of_numbers.insert(*value.number);
    } else if (is_text() || !is_missing_number(text)) {
      of_words.push_back(text);
    }
  }
  std::vector<std::string> all;
  all.reserve(of_numbers.size() + of_words.size());
  for (const double number : of_numbers) all.push_back(plain_category("", number));
  all.insert(all.end(), of_words.begin(), of_words.end());
  return all;
}

double ColumnProfile::rows_per_value() const {
  return values.empty() ? 0 : static_cast<double>(sampled) / static_cast<double>(values.size());
}

TableProfile profile_tables(const std::vector<std::filesystem::path>& files,
                            const std::optional<std::string>& label) {
  TableProfile table;
  for (const std::filesystem::path& file : files) add_file(table, file, label);
  return table;
}

}  // namespace gossamer::init
