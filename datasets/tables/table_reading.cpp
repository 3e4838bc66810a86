#include "datasets/tables/table_reading.h"

#include <algorithm>
#include <cctype>
#include <cmath>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "core/error.h"
#include "core/logging.h"
#include "core/system/input_memory.h"
#include "core/text/plain_text.h"
#include "core/text/text.h"
#include "datasets/example_sets.h"
#include "datasets/files/data_file.h"
#include "datasets/tables/feature_columns.h"
#include "datasets/tables/missing.h"

namespace gossamer {
namespace {

// Returns the field with the blanks that TableText has trimmed. A field with doubled quotes is a copy outside
// `text`, and is returned unchanged.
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

// Fills table.form.spellings. `typed`: the text from which the table was parsed, before its letters and
// blanks were made plain.
void record_spellings(std::string_view typed, CsvTable& table) {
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

CsvTable parse_table_file(const std::filesystem::path& file, const CsvColumns& columns, bool for_training) {
  const auto bytes = read_table_file(file);
  std::string converted;
  const std::string_view typed(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  const std::string_view text = plain_view(typed, converted);
  if (text.starts_with("PK\x03\x04") || text.starts_with("\xD0\xCF\x11\xE0"))
    refuse_file(file.string(), 0, "the workbook of a spreadsheet; save its sheet as CSV");
  CsvTable table = parse_csv(file.string(), text, columns);
  if (for_training && have_categories(table.names)) {
    const bool is_converted = text.data() == converted.data();
    if (is_converted) converted = decoded_text(typed);
    record_spellings(is_converted ? converted : text, table);
  }
  if (!table.doubtful_number.empty())
    log_warning(file.string() + ": the comma in numbers like " + shown(table.doubtful_number) +
                " is taken for the decimal point; if it stands between thousands, leave it out");
  if (!table.absent.empty())
    log_warning(file.string() + ": no column " + joined(table.absent) + "; its values count as missing");
  if (table.unlabelled > 0)
    log_info(file.string() + ": " + std::to_string(table.unlabelled) + " rows without a label" +
             (columns.client.empty() ? "" : " or client") + " are left out");
  if (table.unknown > 0)
    log_warning(file.string() + ": fields whose text is none of the categories in data.columns: " +
                std::to_string(table.unknown) + ", such as " + shown(table.unknown_example) +
                "; their features are 0");
  return table;
}

template <class T>
void append(std::vector<T>& all, const std::vector<T>& more) {
  all.insert(all.end(), more.begin(), more.end());
}

// Merges a further file's classes into `all`, and renumbers both tables if their names differ.
void join_classes(CsvTable& all, CsvTable& table, const std::filesystem::path& file) {
  if (all.class_names.empty() != table.class_names.empty())
    refuse_file(file.string(), 0,
                "some files have names of classes and some numbers; data.classes = NAME,... names all");
  if (all.class_names == table.class_names) return;
  std::vector<std::string> joint;
  std::ranges::set_union(all.class_names, table.class_names, std::back_inserter(joint));
  for (CsvTable* part : {&all, &table}) {
    for (std::int32_t& label : part->labels)
      label = static_cast<std::int32_t>(
          std::ranges::lower_bound(joint, part->class_names[static_cast<std::size_t>(label)]) -
          joint.begin());
    part->class_names = joint;
    part->classes = std::ssize(joint);
  }
}

// Merges a further file's categories into `all`, and renumbers the categories of the earlier files.
void join_categories(CsvTable& all, const CsvTable& table) {
  if (!have_categories(table.names)) return;
  if (all.names.empty()) {  // no header, and no categorical value so far
    for (const std::string& text : table.names) all.names.push_back(parse_column(text).name);
  }
  for (std::size_t f = 0; f < all.names.size(); ++f) {
    FeatureColumn column = parse_column(all.names[f]);
    const std::vector<std::string> before =
        std::exchange(column.categories, parse_column(table.names[f]).categories);
    if (before == column.categories) continue;
    for (std::size_t at = f; at < all.values.size(); at += all.names.size()) {
      float& value = all.values[at];
      if (!(value >= 0)) continue;
      const auto found = std::ranges::find(column.categories, before[static_cast<std::size_t>(value)]);
      value = static_cast<float>(found - column.categories.begin());
    }
    all.names[f] = column_text(column);
  }
}

std::vector<bool> features_without_values(const CsvTable& table) {
  const auto width = static_cast<std::size_t>(table.columns);
  std::vector<bool> empty(width, true);
  for (std::size_t f = 0; f < width; ++f) {
    for (std::size_t at = f; empty[f] && at < table.values.size(); at += width)
      empty[f] = std::isnan(table.values[at]);
  }
  return empty;
}

// Counts the columns that are empty in every row of `first` and not among its features, as far as `further`
// has them too. Returns 0 instead if `first` has a header, or if all of them are empty in `further` as well.
std::size_t count_missed_features(const CsvTable& first, const CsvTable& further) {
  std::size_t empty = 0;
  bool has_values = false;
  for (std::size_t i = 0; std::cmp_less(i, first.form.fields) && i < further.blank.size(); ++i) {
    if (!first.blank[i] || std::ranges::contains(first.form.features, static_cast<std::int64_t>(i))) continue;
    ++empty;
    has_values = has_values || !further.blank[i];
  }
  return has_values && !first.form.has_header ? empty : 0;
}

}  // namespace

std::string site_name(const std::filesystem::path& place) {
  const std::filesystem::path file = place.has_filename() ? place : place.parent_path();
  const std::string ending = file.extension().string();
  const bool is_numbered = ending.find_first_not_of(".0123456789") == std::string::npos;
  return (is_numbered ? file.filename() : file.stem()).string();
}

CsvColumns columns_for_further_file(const CsvTable& first, CsvColumns columns) {
  if (!first.names.empty()) columns.features = first.names;
  if (columns.label.empty() && first.form.has_header) columns.label = first.label_column;
  columns.known_features = static_cast<std::size_t>(first.columns);
  columns.form = first.form;
  columns.kinds_known = true;
  return columns;
}

CsvTable read_tables(const std::vector<std::filesystem::path>& files, const CsvColumns& columns) {
  CsvTable all;
  std::map<std::string, std::int32_t> numbers;
  std::map<std::string, int> files_per_name;
  for (const std::filesystem::path& file : files) ++files_per_name[site_name(file)];
  for (const std::filesystem::path& file : files) {
    const bool is_first = all.labels.empty();
    CsvColumns here = is_first || columns.kinds_known ? columns : columns_for_further_file(all, columns);
    here.is_part = files.size() > 1;
    if (!columns.kinds_known) {
      here.more_categories = !have_categories(columns.features);
      if (!is_first && here.more_categories) here.undecided = features_without_values(all);
    }
    CsvTable table =
        within_memory(file.string(), [&] { return parse_table_file(file, here, !columns.kinds_known); });
    if (!is_first && columns.known_features == 0 && columns.features.empty() &&
        count_missed_features(all, table) > 0) {
      CsvColumns wider = columns;
      wider.known_features = static_cast<std::size_t>(all.columns) + count_missed_features(all, table);
      return read_tables(files, wider);
    }
    if (!is_first && table.columns != all.columns)
      refuse_file(file.string(), 0,
                  std::to_string(table.columns) + " features; expected " + std::to_string(all.columns) +
                      " as in " + files.front().string());
    if (table.clients.empty() && files.size() > 1) {
      const bool has_folder = files.front().parent_path() != files.back().parent_path();
      table.clients = {has_folder                            ? file.parent_path().filename().string()
                       : files_per_name[site_name(file)] > 1 ? file.filename().string()
                                                             : site_name(file)};
      table.owners.assign(table.labels.size(), 0);
    }
    for (std::int32_t& owner : table.owners) {
      const std::string& name = table.clients[static_cast<std::size_t>(owner)];
      const auto [found, is_new] = numbers.emplace(name, static_cast<std::int32_t>(numbers.size()));
      if (is_new && !is_first) all.clients.push_back(name);
      owner = found->second;
    }
    if (is_first) {
      all = std::move(table);
      continue;
    }
    join_classes(all, table, file);
    join_categories(all, table);
    all.form.spellings.merge(table.form.spellings);
    for (std::uint32_t& place : table.places)
      place += static_cast<std::uint32_t>(std::ssize(all.labels) + all.unlabelled);
    all.unlabelled += table.unlabelled;
    append(all.places, table.places);
    join_ranges(all.ranges, table.ranges);
    all.target_range.add(table.target_range);
    append(all.values, table.values);
    append(all.labels, table.labels);
    append(all.owners, table.owners);
    all.unknown += table.unknown;
    all.classes = std::max(all.classes, table.classes);
    std::erase_if(all.absent,
                  [&](const std::string& name) { return !std::ranges::contains(table.absent, name); });
  }
  if (all.class_names.size() == 1) refuse_class_names(files.front().parent_path().string(), all);
  return all;
}

LabelledExamples examples_of_table(CsvTable table, std::int64_t classes) {
  ExampleShape shape;
  shape.kind = FeatureKind::reals;
  shape.features = {table.columns};
  shape.classes = classes;
  shape.class_names = std::move(table.class_names);
  LabelledExamples examples;
  examples.labels = table.labels;
  examples.places = std::move(table.places);
  examples.stored = std::ssize(table.labels) + table.unlabelled;
  examples.owners = std::move(table.owners);
  examples.owner_names = std::move(table.clients);
  const bool categorical = have_categories(table.names);
  if (!categorical) shape.names = table.names;
  examples.set = std::make_shared<const RealExamples>(std::move(shape), std::move(table.values),
                                                      std::move(table.labels));
  if (categorical) examples.set = with_categories(std::move(examples.set), std::move(table.names));
  return examples;
}

}  // namespace gossamer
