// Guesses the settings that read a table, or a folder with one table per site.
#include <algorithm>
#include <format>
#include <string>
#include <vector>

#include "cli/init/column_roles.h"
#include "cli/init/settings.h"
#include "cli/init/table_profile.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/text/text.h"
#include "datasets/files/data_file.h"
#include "datasets/files/data_kind.h"
#include "datasets/pictures/formats/raster.h"
#include "datasets/tables/csv_files.h"
#include "datasets/tables/feature_columns.h"

namespace gossamer::init {
namespace {

bool is_named(const std::filesystem::path& file, const std::string& name) {
  return in_lower_case(file.filename().string()).starts_with(name + '.');
}

// Chooses the table's files. A folder with train.csv holds the parts of one table, and no sites.
CsvFiles choose_table_files(Draft& draft, const std::filesystem::path& place) {
  CsvFiles files = find_tables(place);
  if (const std::string& test = draft.given().text("data.test_path"); !test.empty()) {
    std::error_code ignored;
    std::erase_if(files.train,
                  [&](const auto& file) { return std::filesystem::equivalent(file, test, ignored); });
  }
  if (files.train.empty())
    throw FileError(place.string() + ": no table; expected a file of rows, or a folder with one per site");
  files.train = training_tables(files.train);
  if (files.train.size() == 1 && is_named(files.train[0], "train") && files.train[0] != place)
    draft.override_setting("data.path", files.train[0].string());
  return files;
}

void choose_test_file(Draft& draft, const CsvFiles& files, const ColumnProfile& label) {
  if (files.test.empty() || !is_named(files.train[0], "train")) return;
  const TableProfile test = profile_tables({files.test});
  const auto found = std::ranges::find(test.columns, label.name, &ColumnProfile::name);
  if (found != test.columns.end() && found->present() > 0) {
    draft.guess("data.test_path", files.test.string());
  } else {
    draft.note("not used", files.test.string() + ", which has no labels");
  }
}

// Returns how settings name column i: by its name if that is unique, else by its number.
std::string column_name_or_number(const TableProfile& table, std::size_t i) {
  const std::string& name = table.columns[i].name;
  const bool unique = !name.empty() && std::ranges::count(table.columns, name, &ColumnProfile::name) == 1;
  return unique ? name : std::to_string(i + 1);
}

void suggest_merging_classes(Draft& draft, const std::vector<std::string>& classes) {
  constexpr std::size_t kMostMerged = 10;
  if (classes.size() < 3 || classes.size() > kMostMerged) return;
  draft.add_commented_out("data.merge_classes",
                          "no=" + classes[0] + ",yes=" + joined({classes.begin() + 1, classes.end()}, "+"),
                          "To learn groups of classes, name them here and remove the #.");
}

void choose_classes(Draft& draft, const ColumnProfile& label, bool has_all_sites) {
  if (!label.knows_all_distinct_values()) return;  // too many to list; the reader finds them
  const std::vector<std::string> classes = label.sorted_distinct_values();
  const auto with_comma = std::ranges::find_if(classes, [](const auto& name) { return name.contains(','); });
  if (with_comma != classes.end())
    throw FileError("data.label = " + label.name + ": class " + shown(*with_comma) +
                    " has a comma, which separates the names of classes; rename it, or name another column");
  const bool are_indices = label.words == 0 && label.are_whole && label.least >= 0 &&
                           label.most < static_cast<double>(std::max<std::size_t>(2, classes.size()));
  const Options& given = draft.given();
  if (classes.size() < 2 && !given.given("data.classes") && !given.given("data.merge_classes"))
    throw ConfigError("data.label = " + label.name + ": the column has " +
                      (classes.empty() ? "no value" : "the single class " + shown(classes[0])) +
                      "; list the classes of all sites with --data.classes, or name another column");
  if (classes.size() < 2) return;
  draft.guess("data.classes", are_indices ? std::to_string(classes.size()) : joined(classes, ","),
              has_all_sites ? "" : "The classes of all sites: their number, or their names.");
  if (!label.is_text()) suggest_merging_classes(draft, classes);
  std::vector<std::string> single;
  for (const auto& [text, value] : label.values) {
    if (value.count == 1 && !value.number) single.push_back(shown(text));
  }
  if (!single.empty())
    log_warning(
        "column " + label.name +
        " has classes with a single row, which may be misspelt or a total: " + shortened_list(single));
}

void choose_label(Draft& draft, const TableProfile& table, const ColumnRoles& found, bool has_all_sites) {
  const ColumnProfile& label = table.columns[found.label];
  const Options& given = draft.given();
  draft.guess("data.label", column_name_or_number(table, found.label),
              "The column to predict. For another, run gossamer init with --data.label.");
  draft.note("label", "column " + label.name +
                          (found.label_reason.empty()
                               ? ""
                               : " (" + found.label_reason + "; --data.label COLUMN names another)"));
  const bool is_number =
      given.given("data.target")
          ? given.text("data.target") == "number"
          : !is_class_label(label) && !given.given("data.classes") && !given.given("data.merge_classes");
  if (!is_number) {
    if (label.is_text() && label.rows_per_value() < 2 && !given.given("data.classes"))
      throw ConfigError("data.label = " + label.name +
                        ": the column has another text in most rows, such as " + shown(label.first_word) +
                        "; expected classes or plain numbers");
    choose_classes(draft, label, has_all_sites);
    return;
  }
  draft.guess("data.target", "number");
  draft.guess("data.standardize_target", "true", "Scaled for training; predictions have the file's units.");
  draft.note("target", std::format("a number from {:.12g} to {:.12g}", label.least, label.most) +
                           (label.are_whole && label.knows_all_distinct_values()
                                ? " (--data.target class if these are classes)"
                                : ""));
}

std::string column_list_entry(const ColumnProfile& column, Role role) {
  FeatureColumn feature{column.name};
  if (role != Role::categories || !column.knows_all_distinct_values()) return column_text(feature);
  for (const auto& [text, value] : column.values)
    feature.categories.push_back(plain_category(text, value.number));
  std::ranges::sort(feature.categories);
  feature.categories.erase(std::unique(feature.categories.begin(), feature.categories.end()),
                           feature.categories.end());
  return column_text(feature);
}

// Warns of features that copy the label, since a model would learn nothing else.
void warn_of_label_copies(const TableProfile& table, const ColumnRoles& found) {
  const ColumnProfile& label = table.columns[found.label];
  for (std::size_t i = 0; i < table.columns.size(); ++i) {
    const ColumnProfile& column = table.columns[i];
    const bool is_feature = found.roles[i] == Role::number || found.roles[i] == Role::categories;
    if (is_feature && column.pattern == label.pattern && label.values.size() > 1 &&
        label.rows_per_value() > 2)
      log_warning("column " + column.name + " repeats the label under other names; if new rows will not " +
                  "have it, give --data.drop " + column.name);
  }
}

void choose_features(Draft& draft, const TableProfile& table, const ColumnRoles& found, bool has_all_sites) {
  std::vector<std::string> columns, numbers, categories, dropped, reasons, incomplete;
  for (std::size_t i = 0; i < table.columns.size(); ++i) {
    const ColumnProfile& column = table.columns[i];
    const Role role = found.roles[i];
    if (role == Role::left_out) {
      dropped.push_back(column_name_or_number(table, i));
      reasons.push_back((column.heading.empty() ? "column " + dropped.back() : column.name) + " (" +
                        found.reasons[i] + ')');
      if (has_unreadable_numbers(column) && found.reasons[i] != "data.drop")
        log_warning("column " + dropped.back() + " is left out for values like " + shown(column.first_word) +
                    "; to use it, save it with plain numbers and empty fields");
    }
    if (role == Role::left_out && has_picture_ending(column.first_word) && !names_features(draft.given()))
      log_warning("column " + column.name + " names images, such as " + shown(column.first_word) +
                  ", which are left out; to train on them, put the table beside them or their folder");
    if (role != Role::number && role != Role::categories) continue;
    columns.push_back(column_list_entry(column, role));
    (role == Role::number ? numbers : categories).push_back(column.name);
    if (const std::int64_t missing = table.rows - column.present(); missing > 0)
      incomplete.push_back(column.name + " (" + std::to_string(missing) + ')');
  }
  std::string comment = "The features";
  if (!categories.empty())
    comment += has_all_sites ? ", with their categories" : "; list the categories of all sites";
  if (table.has_header && !reasons.empty()) comment += ". Left out: " + shortened_list(reasons);
  draft.guess("data.columns", joined(columns, ","), comment + '.');
  if (!table.has_header && !dropped.empty()) draft.override_setting("data.drop", joined(dropped, ","));
  draft.guess("data.missing", "mean", "A missing value is replaced by the mean of its feature.");

  const auto note = [&](const char* topic, const std::vector<std::string>& words) {
    if (!words.empty()) draft.note(topic, (table.has_header ? "" : "column ") + shortened_list(words));
  };
  note("numbers", numbers);
  note("categories", categories);
  for (const std::string& reason : reasons) draft.note("left out", reason);
  note("missing", incomplete);
  warn_of_label_copies(table, found);
}

}  // namespace

void choose_table_settings(Draft& draft, const std::filesystem::path& place) {
  const CsvFiles files = choose_table_files(draft, place);
  const bool files_are_sites = files.train.size() > 1;
  TableProfile table = profile_tables(files.train);
  const ColumnRoles found = assign_roles(table, draft.given(), files_are_sites, place.string());
  if (const ColumnProfile label = table.columns[found.label];
      !label.knows_all_distinct_values() && (label.is_text() || label.are_whole))
    table = profile_tables(files.train, label.name);
  draft.note("data", count_with_noun(std::ssize(files.train), "table") +
                         (table.has_header ? "" : " without a header") + ", " +
                         count_with_noun(table.rows, "row") + ", " +
                         count_with_noun(std::ssize(table.columns), "column"));
  choose_test_file(draft, files, table.columns[found.label]);

  if (found.site) {
    const ColumnProfile& column = table.columns[*found.site];
    draft.guess("data.client_column", column_name_or_number(table, *found.site),
                "Each value of this column is a site.");
    if (!draft.given().given("data.client_column"))
      draft.note("site",
                 "column " + column.name + " (by its name; --data.client_column \"\" makes it a feature)");
  }
  const bool has_sites = files_are_sites || found.site.has_value();
  choose_label(draft, table, found, has_sites);
  choose_features(draft, table, found, has_sites);
  choose_shared_scale(draft);
  choose_site_settings(draft, has_sites);
}

}  // namespace gossamer::init
