// Rows of numbers, one of them the class: in one file, or in one for each client.
#include "client/datasets/csv_files.h"

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/datasets/csv.h"
#include "client/datasets/data_file.h"
#include "client/datasets/data_options.h"
#include "client/datasets/example_sets.h"
#include "client/datasets/feature_columns.h"
#include "client/datasets/labelled_data.h"
#include "client/datasets/methods.h"
#include "client/datasets/missing.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/plain_text.h"
#include "core/text.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kMostCsvBytes = std::uint64_t{1} << 32U;

// Separated by commas; none for an empty text.
std::vector<std::string> names_in(const std::string& text) {
  return text.empty() ? std::vector<std::string>{} : split(text);
}

CsvColumns columns_of(const Options& options) {
  CsvColumns columns;
  columns.label = options.text("data.label");
  columns.drop = names_in(options.text("data.drop"));
  columns.classes = names_in(options.text("data.classes"));
  columns.numbers = has_numbers(options);
  columns.client = options.text("data.client_column");
  columns.features = names_in(options.text("data.columns"));
  // Sites whose files order their columns otherwise then have the same features.
  columns.by_name = options.flag("data.own");
  columns.may_miss = missing_rule(options) != MissingRule::refuse;
  columns.categorical = names_in(options.text("data.categorical"));
  return columns;
}

// Classes are numbered from 0, but many files begin with 1.
void warn_of_first_class(const std::string& file, const CsvTable& table) {
  const std::int32_t least = std::ranges::min(table.labels);
  if (least == 0) return;
  constexpr std::int64_t kMostNamed = 20;
  std::vector<std::string> names;
  for (std::int64_t name = least; name < table.classes && name < least + kMostNamed; ++name)
    names.push_back(std::to_string(name));
  log_warning(file + ": the labels begin at " + std::to_string(least) + ", and classes at 0, so there are " +
              std::to_string(table.classes) + "; data.classes = " + joined(names, ",") +
              (least + kMostNamed < table.classes ? ",..." : "") + " has only those that occur");
}

CsvTable read_csv(const std::filesystem::path& file, const CsvColumns& columns) {
  const auto bytes = read_data_file(file, kMostCsvBytes);
  std::string converted;
  const std::string_view text =
      plain_view({reinterpret_cast<const char*>(bytes.data()), bytes.size()}, converted);
  if (text.starts_with("PK\x03\x04") || text.starts_with("\xD0\xCF\x11\xE0"))
    refuse_file(file.string(), 0, "the workbook of a spreadsheet; save its sheet as CSV");
  CsvTable table = parse_csv(file.string(), text, columns);
  if (!table.doubtful_number.empty())
    log_warning(file.string() + ": the comma in numbers like " + shown(table.doubtful_number) +
                " is taken for the decimal point; if it stands between thousands, leave it out");
  if (table.unlabelled > 0)
    log_info(file.string() + ": " + std::to_string(table.unlabelled) + " rows without a label" +
             (columns.client.empty() ? "" : " or client") + " are left out");
  if (table.unknown > 0)
    log_warning(file.string() + ": fields whose text is none of the categories in data.columns: " +
                std::to_string(table.unknown) + ", such as " + shown(table.unknown_example) +
                "; their features are 0");
  return table;
}

// Setosa beside setosa is mostly a slip. `what`: classes, or the categories of a column.
void warn_of_like_names(const std::string& file, const std::string& what,
                        const std::vector<std::string>& names) {
  std::map<std::string, std::string> seen;
  for (const std::string& name : names) {
    std::string plain;
    for (const unsigned char c : name) {
      // <=50 and >50 are no slip.
      const bool counts =
          std::isalnum(c) != 0 || c >= 0x80 || std::string_view("<>=+").find(c) != std::string::npos;
      if (counts) plain += static_cast<char>(std::tolower(c));
    }
    const auto [like, is_new] = seen.emplace(plain, name);
    if (is_new) continue;
    std::string warning = file;
    warning.append(": the ").append(what).append(" ").append(shown(like->second)).append(" and ");
    warning.append(shown(name)).append(" differ only in letter case or punctuation; they count as two");
    log_warning(warning);
  }
  if (!std::ranges::all_of(names, is_utf8))
    log_warning(file + ": some names of " + what +
                " are not in UTF-8, and differ from the same ones that are; save it as UTF-8");
}

// "sex (Female, Male), state (Alabama, Alaska, Arizona, ...: 50)". In the order of their features.
std::string text_of_categories(const CsvTable& table) {
  constexpr std::size_t kMostShown = 10;
  std::string text;
  for (const std::string& name : table.names) {
    FeatureColumn column = parse_column(name);
    const std::size_t count = column.categories.size();
    if (count == 0) continue;
    column.categories.resize(std::min(count, kMostShown));
    text += (text.empty() ? "" : ", ") + column.name + " (" + joined(column.categories) +
            (count > kMostShown ? ", ...: " + std::to_string(count) : "") + ')';
  }
  return text;
}

void warn_of_columns(const std::string& file, const CsvTable& table) {
  for (const std::string& name : table.names) {
    const FeatureColumn column = parse_column(name);
    warn_of_like_names(file, "categories of " + column.name, column.categories);
  }
  for (const std::string& column : table.counting) {
    std::string warning = file;
    warning.append(": column ").append(column).append(" counts the rows; data.drop = ");
    log_warning(warning.append(column).append(" leaves it out"));
  }
}

void describe(const std::string& file, const CsvTable& table, const CsvColumns& columns) {
  const std::size_t features =
      table.names.empty() ? static_cast<std::size_t>(table.columns) : feature_names(table.names).size();
  const std::string categories = text_of_categories(table);
  log_info(file + ": " + std::to_string(table.labels.size()) + " rows, " + std::to_string(features) +
           " features, " + (columns.numbers ? "a number" : std::to_string(table.classes) + " classes") +
           " from column " + table.label_column +
           (table.class_names.empty() ? "" : " (" + joined(table.class_names) + ")") +
           (table.left_out > 0 ? ", " + std::to_string(table.left_out) + " columns left out" : "") +
           (table.title_lines > 0 ? ", below " + std::to_string(table.title_lines) + " other lines" : "") +
           (table.clients.empty() ? "" : ", " + std::to_string(table.clients.size()) + " clients") +
           (categories.empty() ? "" : "; one feature for each category of " + categories));
  if (table.has_mixed_names)
    log_warning(file + ": the first line is taken for names of columns, though some are numbers");
  warn_of_like_names(file, "classes", table.class_names);
  warn_of_columns(file, table);
  if (table.label_found_by_name && columns.features.empty())
    log_warning(file + ": the class is taken from column " + table.label_column +
                ", not from the last one; data.label = COLUMN settles it");
  if (columns.classes.empty() && !columns.numbers && table.class_names.empty())
    warn_of_first_class(file, table);
}

// The same columns in a further file, wherever they stand there.
CsvColumns as_in(const CsvTable& first, CsvColumns columns) {
  if (!first.names.empty()) columns.features = first.names;
  if (columns.label.empty() && !first.names.empty()) columns.label = first.label_column;
  columns.kinds_known = true;
  columns.categorical.clear();
  return columns;
}

template <class T>
void append(std::vector<T>& all, const std::vector<T>& more) {
  all.insert(all.end(), more.begin(), more.end());
}

// A further file may have classes of other names: then both tables are numbered anew.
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

// A further file may have more categories, by which those of the files before it are numbered anew.
void join_categories(CsvTable& all, const CsvTable& table) {
  if (!have_categories(all.names) || table.names.empty()) return;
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

// Tables of several files as one. A file without a column of owners is one client, named after it.
CsvTable read_csvs(const std::vector<std::filesystem::path>& files, const CsvColumns& columns) {
  CsvTable all;
  std::map<std::string, std::int32_t> numbers;
  for (const std::filesystem::path& file : files) {
    CsvColumns here = all.labels.empty() ? columns : as_in(all, columns);
    here.more_categories = !have_categories(columns.features);
    CsvTable table = read_csv(file, here);
    if (!all.labels.empty() && table.columns != all.columns)
      refuse_file(file.string(), 0,
                  std::to_string(table.columns) + " features; expected " + std::to_string(all.columns) +
                      " as in " + files.front().string());
    if (table.clients.empty() && files.size() > 1) {
      table.clients = {file.stem().string()};
      table.owners.assign(table.labels.size(), 0);
    }
    for (std::int32_t& owner : table.owners) {
      const std::string& name = table.clients[static_cast<std::size_t>(owner)];
      const auto [found, is_new] = numbers.emplace(name, static_cast<std::int32_t>(numbers.size()));
      if (is_new && !all.labels.empty()) all.clients.push_back(name);
      owner = found->second;
    }
    if (all.labels.empty()) {
      all = std::move(table);
      continue;
    }
    join_classes(all, table, file);
    join_categories(all, table);
    append(all.values, table.values);
    append(all.labels, table.labels);
    append(all.owners, table.owners);
    all.classes = std::max(all.classes, table.classes);
  }
  return all;
}

LabelledExamples examples_of(CsvTable table, std::int64_t classes) {
  ExampleShape shape;
  shape.kind = FeatureKind::reals;
  shape.features = {table.columns};
  shape.classes = classes;
  shape.class_names = std::move(table.class_names);
  LabelledExamples examples;
  examples.labels = table.labels;
  examples.owners = std::move(table.owners);
  examples.owner_names = std::move(table.clients);
  const bool categorical = have_categories(table.names);
  if (!categorical) shape.names = table.names;
  examples.set = std::make_shared<const RealExamples>(std::move(shape), std::move(table.values),
                                                      std::move(table.labels));
  if (categorical) examples.set = with_categories(std::move(examples.set), std::move(table.names));
  return examples;
}

}  // namespace

CsvFiles find_csv_files(const std::filesystem::path& place) {
  std::error_code ignored;
  if (std::filesystem::is_regular_file(place, ignored)) return {{place}, {}};
  CsvFiles found;
  for (const std::string name : {"data.csv", "data.csv.gz"}) {
    if (std::filesystem::exists(place / name, ignored)) return {{place / name}, {}};
  }
  for (const auto& entry : std::filesystem::directory_iterator(place, ignored)) {
    const std::string name = in_lower_case(entry.path().filename().string());
    if (ending_of(name) != ".csv" || name.starts_with('.')) continue;
    if (name == "test.csv" || name == "test.csv.gz") {
      found.test = entry.path();
    } else {
      found.train.push_back(entry.path());
    }
  }
  std::ranges::sort(found.train);
  return found;
}

std::shared_ptr<const ExampleSet> read_unlabelled_csv(const Options& options, const ExampleShape& shape,
                                                      const std::filesystem::path& file) {
  CsvColumns columns = columns_of(options);
  columns.features = shape.names;
  columns.kinds_known = true;
  columns.categorical.clear();
  const std::int64_t expected = shape.names.empty() ? shape.feature_count() : std::ssize(shape.names);
  columns.unlabelled_features = static_cast<std::size_t>(expected);
  if (!shape.names.empty()) {  // the file may lack the other columns
    columns.client.clear();
    columns.drop.clear();
  }
  CsvTable table = read_csv(file, columns);
  if (table.columns != expected)
    refuse_file(file.string(), 0,
                std::to_string(table.columns) + " columns of features; expected " + std::to_string(expected) +
                    " as in the training data");
  return examples_of(std::move(table), shape.classes).set;
}

std::unique_ptr<FederatedData> make_csv(const Options& options) {
  const std::filesystem::path place = data_path(options, "csv");
  const CsvFiles files = find_csv_files(place);
  if (files.train.empty())
    throw FileError((place / "data.csv").string() +
                    ": no such file (nor with .gz), and no other .csv beside it; data.path = FILE names "
                    "another file, data.path = DIR a folder with one for each client");
  const CsvColumns columns = columns_of(options);
  const std::string what = (files.train.size() > 1 ? place : files.train.front()).string();
  if (options.text("data.partition") == "natural" && columns.client.empty() && files.train.size() == 1)
    throw ConfigError("data.partition = natural: data.client_column is not set; expected the column of " +
                      what + " that says whose a row is");
  CsvTable table = read_csvs(files.train, columns);
  describe(what, table, columns);
  if (table.labels.size() < 2 && files.test.empty())
    refuse_file(what, 0, "one row; expected at least one to train and one to test on");
  if (files.test.empty()) {
    const std::int64_t classes = table.classes;
    return divide_labelled(options, "csv", examples_of(std::move(table), classes));
  }
  CsvColumns in_test = as_in(table, columns);
  if (!table.names.empty()) {  // so the features are known, and test examples need no owners
    in_test.client.clear();
    in_test.drop.clear();
  }
  if (!table.class_names.empty()) in_test.classes = table.class_names;
  CsvTable test = read_csv(files.test, in_test);
  if (test.columns != table.columns)
    refuse_file(files.test.string(), 0,
                std::to_string(test.columns) + " features; expected " + std::to_string(table.columns) +
                    " as in " + what);
  const std::int64_t classes = std::max(table.classes, test.classes);
  return divide_labelled(options, "csv", examples_of(std::move(table), classes),
                         examples_of(std::move(test), classes).set);
}

}  // namespace gossamer
