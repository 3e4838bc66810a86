// Data sets of tables with one label column: in one file, or in one file per client.
#include "datasets/tables/csv_files.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cmath>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/error.h"
#include "core/logging.h"
#include "core/text/plain_text.h"
#include "core/text/text.h"
#include "datasets/data_options.h"
#include "datasets/files/data_file.h"
#include "datasets/labelled_data.h"
#include "datasets/methods.h"
#include "datasets/preparation/data_description.h"
#include "datasets/splits/content_split.h"
#include "datasets/tables/csv.h"
#include "datasets/tables/feature_columns.h"
#include "datasets/tables/missing.h"
#include "datasets/tables/table_reading.h"
#include "datasets/tables/table_text.h"
#include "datasets/wrappers/wrapped_data.h"

namespace gossamer {
namespace {

// Splits a comma-separated list; empty for an empty text.
std::vector<std::string> split_name_list(const std::string& text) {
  return text.empty() ? std::vector<std::string>{} : split(text);
}

CsvColumns column_settings(const Options& options) {
  CsvColumns columns;
  columns.label = options.text("data.label");
  columns.drop = split_name_list(options.text("data.drop"));
  columns.classes = split_name_list(options.text("data.classes"));
  columns.numbers = has_numbers(options);
  columns.client = options.text("data.client_column");
  columns.features = split_name_list(options.text("data.columns"));
  // Sorting by name gives sites the same features even if their files order the columns differently.
  columns.by_name = options.flag("data.own");
  columns.may_miss = missing_rule(options) != MissingRule::refuse;
  columns.categorical = split_name_list(options.text("data.categorical"));
  if (const std::string& count = options.text("data.features"); !count.contains(','))
    std::from_chars(count.data(), count.data() + count.size(), columns.known_features);
  columns.merges = options.text("data.merge_classes");
  columns.offsets = options.text("data.offsets");
  return columns;
}

// Warns if no example has class 0: classes are numbered from 0, but many files begin with 1.
void warn_of_empty_class_zero(const std::string& file, const CsvTable& table) {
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

// Warns of likely typos, such as Setosa beside setosa. `what` names the list: classes, or categories.
void warn_of_similar_names(const std::string& file, const std::string& what,
                           const std::vector<std::string>& names) {
  std::map<std::string, std::string> seen;
  for (const std::string& name : names) {
    std::string plain;
    for (const unsigned char c : name) {
      // Comparison signs count, since <=50 and >50 are different names.
      const bool counts = std::isalnum(c) != 0 || c >= 0x80 || std::string_view("<>=+").contains(c);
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

// Lists the categories in feature order: "sex (Female, Male), state (Alabama, Alaska, Arizona, ...: 50)".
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

void warn_of_suspect_columns(const std::string& file, const CsvTable& table) {
  for (const std::string& name : table.names) {
    const FeatureColumn column = parse_column(name);
    warn_of_similar_names(file, "categories of " + column.name, column.categories);
  }
  for (const std::string& column : table.counting) {
    std::string warning = file;
    warning.append(": column ").append(column).append(" counts the rows; data.drop = ");
    log_warning(warning.append(column).append(" leaves it out"));
  }
}

void log_table_summary(const std::string& file, const CsvTable& table, const CsvColumns& columns) {
  const std::size_t features =
      table.names.empty() ? static_cast<std::size_t>(table.columns) : feature_names(table.names).size();
  const std::string categories = text_of_categories(table);
  log_info(file + ": " + std::to_string(table.labels.size()) + " rows, " + std::to_string(features) +
           " features, " + (columns.numbers ? "a number" : std::to_string(table.classes) + " classes") +
           " from column " + table.label_column +
           (table.class_names.empty() ? "" : " (" + joined(table.class_names) + ")") +
           (table.left_out > 0 ? ", " + std::to_string(table.left_out) + " of its columns left out" : "") +
           (table.title_lines > 0 ? ", below " + std::to_string(table.title_lines) + " other lines" : "") +
           (table.clients.empty() ? "" : ", " + std::to_string(table.clients.size()) + " clients") +
           (categories.empty() ? "" : "; one feature for each category of " + categories));
  if (table.has_mixed_names)
    log_warning(file + ": the first line is taken for names of columns, though some are numbers");
  std::vector<std::string> classes = table.class_names.empty() ? columns.classes : table.class_names;
  std::erase_if(classes, [](const std::string& name) { return TableText("").number(name).has_value(); });
  warn_of_similar_names(file, "classes", classes);  // without numbers: -1 and 1 are no typo
  warn_of_suspect_columns(file, table);
  if (table.label_found_by_name && columns.features.empty())
    log_warning(file + ": the class is taken from column " + table.label_column +
                ", not from the last one; data.label = COLUMN settles it");
  if (columns.classes.empty() && !columns.numbers && table.class_names.empty())
    warn_of_empty_class_zero(file, table);
}

DataSource::ColumnMismatches column_mismatches(const CsvTable& table) {
  DataSource::ColumnMismatches misfits{{}, {}, table.spare, !table.doubtful_number.empty()};
  const auto width = static_cast<std::size_t>(table.columns);
  for (std::size_t f = 0; f < width; ++f) {
    const FeatureColumn column = parse_column(table.names.empty() ? std::to_string(f + 1) : table.names[f]);
    const bool may_be_unlisted = table.unknown > 0 && !column.categories.empty();
    bool has_usable = false, has_unlisted = false;
    for (std::size_t at = f; at < table.values.size() && (may_be_unlisted || !has_usable); at += width) {
      if (!std::isnan(table.values[at]))
        (may_be_unlisted && table.values[at] < 0 ? has_unlisted : has_usable) = true;
    }
    if (has_unlisted || !has_usable)
      (has_usable ? misfits.unlisted : misfits.unusable).push_back(column.name);
  }
  return misfits;
}

void warn_of_other_files(const std::filesystem::path& place, const CsvFiles& files) {
  const auto names_of = [](const std::vector<std::filesystem::path>& paths) {
    std::vector<std::string> names;
    names.reserve(paths.size());
    for (const std::filesystem::path& path : paths) names.push_back(path.filename().string());
    return joined(names);
  };
  if (!files.beside_csv.empty())
    log_warning(place.string() + ": tables beside the .csv files are left out: " +
                names_of(files.beside_csv) + "; data.split = site reads all endings");
  if (!files.no_tables.empty())
    log_warning(place.string() +
                ": files that do not look like tables are left out: " + names_of(files.no_tables));
}

// Returns the tables of test examples; may be empty.
std::vector<std::filesystem::path> test_files(const Options& options, const CsvFiles& files) {
  const std::string& path = options.text("data.test_path");
  if (path.empty()) return files.test.empty() ? files.site_tests : std::vector{files.test};
  const CsvFiles found = find_tables(path);
  if (found.train.empty() && found.test.empty())
    throw FileError("data.test_path = " + path + ": no such file, and no folder with tables");
  warn_of_other_files(path, found);
  return test_tables(found);
}

CsvTable read_test_tables(const Options& options, const std::vector<std::filesystem::path>& files,
                          const CsvTable& train, const CsvColumns& columns) {
  CsvColumns in_test = columns_for_further_file(train, columns);
  in_test.is_test = true;
  in_test.categorical.clear();
  in_test.drop.clear();  // the features are known, by their names or positions
  if (!train.class_names.empty()) in_test.classes = train.class_names;
  in_test.label_hint = options.text("data.test_path").empty()
                           ? "; a file named test has the test rows, which need their labels: move it away"
                           : "; the rows of data.test_path need their labels";
  return read_tables(files, in_test);
}

// A server's data under data.own with only data.test_path: test rows, and no client's examples.
class TestRowsOnly final : public WrappedData {
 public:
  using WrappedData::WrappedData;
  std::shared_ptr<const ExampleSet> client(ClientId) const override {
    throw ConfigError("data.path: no table to train on; data.test_path has only test rows");
  }
};

}  // namespace

CsvFiles chosen_tables(const Options& options) {
  const std::filesystem::path place = data_path(options, "csv");
  CsvFiles files = splits_by_site(options) ? find_tables(place) : find_csv_files(place);
  std::error_code ignored;
  const std::filesystem::path test = options.text("data.test_path");
  const bool is_test_folder = std::filesystem::equivalent(place, test, ignored);
  for (auto* list : {&files.train, &files.beside_csv}) {
    std::erase_if(*list, [&](const std::filesystem::path& file) {
      return is_test_folder || std::filesystem::equivalent(file, test, ignored);
    });
  }
  return files;
}

void check_own_tables(const Options& options) {
  const std::size_t files = chosen_tables(options).train.size();
  const std::string chosen = "data.path = " + data_path(options, "csv").string();
  if (files == 0 && !options.text("data.test_path").empty())
    throw FileError(chosen + ": no table to train on; data.test_path has only test rows");
  if (files > 1 && splits_by_site(options))
    log_warning(chosen + ": this client trains on all " + std::to_string(files) +
                " tables; if each is a site's, give the file of this one");
}

std::unique_ptr<FederatedData> make_csv(const Options& options) {
  const std::filesystem::path place = data_path(options, "csv");
  CsvFiles files = chosen_tables(options);
  warn_of_other_files(place, files);
  const std::vector<std::filesystem::path> tests = test_files(options, files);
  const bool own = options.flag("data.own");
  const bool only_tests = files.train.empty() && !options.text("data.test_path").empty();
  if (only_tests && !own)
    throw FileError("data.path = " + place.string() +
                    ": no table to train on besides data.test_path = " + options.text("data.test_path"));
  if (only_tests) files.train = tests;
  if (std::error_code ignored;
      files.train.empty() && place.has_extension() && !std::filesystem::exists(place, ignored))
    throw FileError("data.path = " + place.string() + ": no such file or folder");
  if (files.train.empty())
    throw FileError((place / "data.csv").string() +
                    ": no such file (nor with .gz), and no other table beside it; data.path = FILE names "
                    "another file, data.path = DIR a folder with one for each client");
  CsvColumns columns = column_settings(options);
  columns.may_lack_features = missing_rule(options) == MissingRule::mean && (own || files.train.size() > 1);
  const std::string what = (files.train.size() > 1 ? place : files.train.front()).string();
  if (options.text("data.partition") == "natural" && columns.client.empty() && files.train.size() == 1)
    throw ConfigError("data.partition = natural: data.client_column is not set; expected the column of " +
                      what + " that says whose a row is");
  CsvTable table = read_tables(files.train, columns);
  if (!table.absent.empty() && !own)
    throw ConfigError("data.columns = " + options.text("data.columns") + ": no file in " + what +
                      " has the column " + table.absent.front());
  log_table_summary(what, table, columns);
  if (table.labels.size() < 2 && tests.empty())
    refuse_file(what, 0, "one row; expected at least one to train and one to test on");
  DataSource source;
  source.form = table.form;
  source.needed_offsets = needed_offsets(table.names, table.ranges, table.target_range);
  if (own) source.misfits = column_mismatches(table);
  if (table.form.has_header) source.label = table.label_column;
  std::int64_t classes = table.classes;
  LabelledExamples test;
  if (!tests.empty()) {
    columns.may_lack_features = columns.may_lack_features && tests.size() > 1;
    CsvTable rows = only_tests ? table : read_test_tables(options, tests, table, columns);
    if (rows.columns != table.columns)
      refuse_file(tests.front().string(), 0,
                  std::to_string(rows.columns) + " features; expected " + std::to_string(table.columns) +
                      " as in " + what);
    classes = std::max(classes, rows.classes);
    test = examples_of_table(std::move(rows), classes);
  }
  auto data = divide_among_owners(options, "csv", examples_of_table(std::move(table), classes),
                                  std::move(test), std::move(source));
  if (only_tests) return std::make_unique<TestRowsOnly>(std::move(data));
  return data;
}

}  // namespace gossamer
