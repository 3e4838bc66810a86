#include "datasets/tables/csv.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "core/error.h"
#include "core/system/input_memory.h"
#include "core/text/plain_text.h"
#include "core/text/text.h"
#include "datasets/data_options.h"
#include "datasets/files/data_file.h"
#include "datasets/preparation/merged_classes.h"
#include "datasets/tables/categories.h"
#include "datasets/tables/column_kinds.h"
#include "datasets/tables/feature_columns.h"
#include "datasets/tables/missing.h"
#include "datasets/tables/table_header.h"
#include "datasets/tables/table_text.h"

namespace gossamer {
namespace {

using Fields = std::vector<std::string_view>;

constexpr const char* kMissingHint =
    " (data.missing = mean replaces a missing one, data.missing = drop leaves the row out)";
constexpr std::int64_t kFewestCounted = 20;    // rows; fewer may have such a feature by chance
constexpr std::size_t kRowsBeforeRoom = 1000;  // after so many, the number of all can be told

class Parser {
 public:
  Parser(std::string_view file, const CsvColumns& wanted)
      : file_(file), wanted_(wanted), merged_(wanted.merges) {
    for (std::string& name : wanted_.classes) name = composed_text(name);  // as the table's text is
    for (const std::string& name : wanted_.classes) listed_.emplace(name, std::ssize(listed_));
    if (listed_.size() < wanted_.classes.size()) listed_.clear();  // a repeated name shifts the numbers
  }

  CsvTable parse(std::string_view text) {
    TableText rows(text);
    table_.title_lines = rows.skip_title();
    TableText::Row row;
    TableText ahead(rows);
    TableText::Row first, second;
    const bool any = ahead.next(first);
    const Fields names = first.fields;
    std::vector<std::string> kept(names.begin(), names.end());
    if (any) {
      const bool more = ahead.next(second);
      Fields top(kept.begin(), kept.end());
      named_ = begins_with_names(rows);
      if (top.size() < 2 && wanted_.unlabelled_features == 0)
        refuse_file(file_, first.offset,
                    "line " + std::to_string(first.line) + ": one field; expected features and a label");
      const std::vector<bool> blank =
          more || wanted_.form.fields > 0 ? blank_columns(rows) : std::vector<bool>(kept.size());
      plan_ = plan_columns(file_, kept, blank, named_, wanted_);
      table_.form = form_of_plan(plan_, blank, named_);
      table_.blank = blank;
      fields_ = kept.size();
      table_.columns = std::ssize(plan_.features);
      if (plan_.label) table_.label_column = named_ ? kept[*plan_.label] : std::to_string(*plan_.label + 1);
      table_.label_found_by_name = plan_.label_found_by_name;
      table_.spare = plan_.spare;
      columns_ = kept;
      for (std::size_t i = 0; i < plan_.features.size(); ++i) {
        if (plan_.features[i] == kAbsentColumn) table_.absent.push_back(name_of(i));
      }
      table_.left_out = std::ssize(kept) + std::ssize(table_.absent) - table_.columns -
                        (plan_.label ? 1 : 0) - (plan_.client ? 1 : 0);
      if (named_) rows.next(row);
      choose_categorical(rows);
      choose_offsets();
      table_.has_mixed_names = named_ && has_odd_numbers(rows, top);
      // Each row needs a line of predictions, so that both can be joined.
      if (wanted_.unlabelled_features > 0) rows.keep_empty_rows(fields_ == 1);
    }
    while (rows.next(row)) {
      if (named_ && wanted_.unlabelled_features == 0 && repeats_header(rows, columns_, row.fields)) continue;
      add_row(rows, row);
      if (table_.labels.size() == kRowsBeforeRoom) make_room(text.size(), row.offset);
    }
    return finish(text.size());
  }

 private:
  // A vector that grows by itself takes three times its size at its last step.
  void make_room(std::size_t size, std::size_t read) {
    const double rows = 1.02 * static_cast<double>(kRowsBeforeRoom) * static_cast<double>(size) /
                        static_cast<double>(read + 1);
    require_memory(
        file_, static_cast<std::uint64_t>(rows * static_cast<double>(table_.columns + 1)) * sizeof(float));
    table_.labels.reserve(static_cast<std::size_t>(rows));
    table_.values.reserve(static_cast<std::size_t>(rows * static_cast<double>(table_.columns)));
  }

  std::string name_of(std::size_t feature) const {
    const std::size_t column = plan_.features[feature];
    if (column == kAbsentColumn) return named_ ? plan_.names[feature] : std::to_string(feature + 1);
    return named_ ? columns_[column] : std::to_string(column + 1);
  }

  std::string without(const std::vector<std::string>& columns) const {
    std::vector<std::string> drop = wanted_.drop;
    drop.insert(drop.end(), columns.begin(), columns.end());
    return "data.drop = " + joined(drop, ",") + " leaves " + (columns.size() == 1 ? "it" : "them") +
           " out, data.categorical = " + joined(columns, ",") + " takes each text for a category";
  }

  // All such columns at once.
  void refuse_signs(const std::vector<ColumnKind>& kinds) const {
    std::vector<std::string> columns, examples;
    for (std::size_t i = 0; i < kinds.size(); ++i) {
      if (kinds[i].with_signs.empty() || plan_.categorical[i]) continue;
      columns.push_back(name_of(i));
      examples.push_back("column " + name_of(i) + ": " + shown(kinds[i].with_signs));
    }
    if (!columns.empty())
      refuse_file(file_, 0, joined(examples) + "; expected a finite number (" + without(columns) + ")");
  }

  void choose_categorical(const TableText& rows) {
    std::vector<bool> found = plan_.categorical;
    if (!wanted_.kinds_known &&
        std::ranges::all_of(plan_.categories, [](const auto& listed) { return listed.empty(); })) {
      const std::vector<ColumnKind> kinds = find_kinds(rows, plan_.features);
      refuse_signs(kinds);
      for (std::size_t i = 0; i < found.size(); ++i) found[i] = found[i] || kinds[i].is_categorical;
    } else if (wanted_.undecided.size() == found.size() && std::ranges::count(wanted_.undecided, true) > 0) {
      const std::vector<ColumnKind> kinds = find_kinds(rows, plan_.features);
      for (std::size_t i = 0; i < found.size(); ++i)
        found[i] = found[i] || (wanted_.undecided[i] && kinds[i].is_categorical);
    }
    for (std::size_t i = 0; i < found.size(); ++i) {
      const bool is_listed = !plan_.categories[i].empty() && !wanted_.more_categories;
      const std::size_t most = is_listed              ? 0
                               : plan_.categorical[i] ? static_cast<std::size_t>(kMostClasses)
                                                      : kMostFoundCategories;
      categories_.push_back(found[i] ? std::optional(Categories(plan_.categories[i], most)) : std::nullopt);
    }
    last_.resize(found.size(), NAN);
    counts_rows_.resize(found.size(), true);
  }

  void choose_offsets() {
    const Offsets offsets(wanted_.offsets);
    offsets_ = offsets.of_columns(named_ ? plan_.names : wanted_.features, plan_.features.size());
    offsets_.resize(plan_.features.size());
    target_offset_ = offsets.of_target();
    table_.ranges.resize(plan_.features.size());
  }

  void add_label(std::int32_t label) {
    table_.places.push_back(static_cast<std::uint32_t>(std::ssize(table_.labels) + table_.unlabelled));
    table_.labels.push_back(label);
  }

  void add_owner(std::string_view name) {
    const auto [found, is_new] = clients_.emplace(name, static_cast<std::int32_t>(table_.clients.size()));
    if (is_new) table_.clients.emplace_back(name);
    table_.owners.push_back(found->second);
  }

  void add_row(const TableText& text, const TableText::Row& row) {
    const auto refuse = [&](const std::string& reason) {
      refuse_file(file_, row.offset, "line " + std::to_string(row.line) + ": " + reason);
    };
    if (std::ranges::all_of(row.fields, [](std::string_view field) { return field.empty(); })) {
      table_.values.insert(table_.values.end(), plan_.features.size(), NAN);
      add_label(0);
      return;
    }
    if (row.fields.size() != fields_)
      refuse(std::to_string(row.fields.size()) + " fields; expected " + std::to_string(fields_) +
             " as above");
    const bool labelled = wanted_.unlabelled_features == 0;
    const auto label = labelled ? label_of(text, row.fields[*plan_.label], refuse) : std::optional(0);
    if (!label && !wanted_.may_miss)
      refuse("label " + shown(row.fields[*plan_.label]) +
             "; a missing one, whose row data.missing = drop leaves out" +
             (wanted_.numbers ? "" : " (data.classes = NAME,... can name it as a class)"));
    const bool has_owner =
        !labelled || !plan_.client || wanted_.is_test || !row.fields[*plan_.client].empty();
    if (!has_owner && !wanted_.may_miss)
      refuse("no client in column " + wanted_.client + "; data.missing = drop leaves such rows out");
    if (!label || !has_owner) {
      ++table_.unlabelled;
      return;
    }
    for (std::size_t i = 0; i < plan_.features.size(); ++i) {
      const std::string_view field =
          plan_.features[i] == kAbsentColumn ? std::string_view() : row.fields[plan_.features[i]];
      const float value =
          categories_[i] ? category_of(text, field, i, refuse) : feature_of(text, field, i, refuse);
      table_.values.push_back(value);
      // From the second row on.
      counts_rows_[i] =
          counts_rows_[i] && !categories_[i] && (value - last_[i] == 1 || table_.labels.empty());
      last_[i] = value;
    }
    add_label(*label);
    if (plan_.client) add_owner(row.fields[*plan_.client]);
  }

  template <class Refuse>
  float feature_of(const TableText& text, std::string_view field, std::size_t feature, const Refuse& refuse) {
    const auto value = text.number(field);
    const double wide = value.value_or(NAN) - offsets_[feature];
    const auto narrow = static_cast<float>(wide);
    table_.ranges[feature].add(wide);
    if (const auto other = text.separator() == ',' ? std::nullopt : marks_.note(field))
      refuse(shown(field) + " beside " + shown(*other) +
             "; expected one decimal mark, and nothing between thousands");
    if (std::isfinite(narrow)) return narrow;
    const bool missing = is_missing_number(field);
    if (missing && wanted_.may_miss) return NAN;
    if (!missing && wanted_.unlabelled_features > 0)  // no setting changes a trained model's columns
      refuse(shown(field) + "; expected a finite number in column " + name_of(feature));
    refuse(shown(field) + "; expected a finite number" +
           (missing ? kMissingHint
            : value ? ""
                    : " in column " + name_of(feature) + " (" + without({name_of(feature)}) +
                          ", data.label names the column of the class, data.client_column names each row's "
                          "client)"));
    return narrow;
  }

  template <class Refuse>
  float category_of(const TableText& text, std::string_view field, std::size_t feature,
                    const Refuse& refuse) {
    // A missing value may be listed as a category of its own.
    const bool missing = is_missing(field);
    const auto& listed = plan_.categories[feature];
    if (missing && std::ranges::find(listed, field) == listed.end()) {
      if (!wanted_.may_miss) refuse(shown(field) + "; expected a category" + kMissingHint);
      return NAN;
    }
    const auto number = categories_[feature]->number_of(field, text.number(field));
    if (number) return static_cast<float>(*number);
    if (table_.unknown++ == 0) table_.unknown_example = name_of(feature) + '=' + std::string(field);
    return -1;
  }

  // Null if it is missing.
  template <class Refuse>
  std::optional<std::int32_t> label_of(const TableText& text, std::string_view field, const Refuse& refuse) {
    if (wanted_.numbers) {
      if (is_missing_number(field)) return std::nullopt;
      const double wide = text.number(field).value_or(NAN) - target_offset_;
      const auto value = static_cast<float>(wide);
      table_.target_range.add(wide);
      if (!std::isfinite(value)) refuse("label " + shown(field) + "; expected a finite number");
      return std::bit_cast<std::int32_t>(value);
    }
    if (!merged_.names().empty()) {
      const auto merged = merged_.class_of(field, text.number(field));
      if (!merged && !is_missing(field))
        refuse("label " + shown(field) + "; expected one that data.merge_classes = " + wanted_.merges +
               " lists");
      return merged;
    }
    const std::vector<std::string>& classes = wanted_.classes;
    if (classes.size() > 1) {
      if (const auto exact = listed_.find(field); exact != listed_.end()) return exact->second;
      // Classes that are numbers may be written otherwise: 1 and 1.0.
      const auto found = std::ranges::find_if(classes, [&](const std::string& name) {
        return name == field || (text.number(field) && text.number(name) == text.number(field));
      });
      if (found == classes.end() && is_missing(field)) return std::nullopt;
      if (found == classes.end())
        refuse("label " + shown(field) + "; expected one of data.classes = " + joined(classes, ","));
      return static_cast<std::int32_t>(found - classes.begin());
    }
    if (is_missing(field)) return std::nullopt;
    const auto number = text.number(field);
    if (!number) {
      // Below 0 until all are known.
      return -1 -
             names_.try_emplace(std::string(field), static_cast<std::int32_t>(names_.size())).first->second;
    }
    const double most = classes.empty() ? kMostClasses : static_cast<double>(parse_class_count(classes[0]));
    if (*number < 0 || *number >= most || *number != std::floor(*number))
      refuse("label " + shown(field) + "; expected an integer from 0 to " + shortest(most - 1));
    return static_cast<std::int32_t>(*number);
  }

  CsvTable finish(std::size_t size) {
    if (table_.labels.empty())
      refuse_file(file_, size, size == 0 ? "empty; expected rows of numbers" : "no rows");
    table_.doubtful_number = marks_.doubtful();
    refuse_names_and_notes();
    name_features();
    if (!names_.empty() && are_missing_numbers()) leave_out_unnumbered();
    if (!names_.empty()) number_names();
    if (wanted_.numbers) {
      table_.classes = 1;
    } else if (!table_.class_names.empty()) {
      table_.classes = std::ssize(table_.class_names);
    } else if (wanted_.classes.size() > 1) {
      table_.classes = std::ssize(wanted_.classes);
    } else if (wanted_.classes.size() == 1) {
      table_.classes = parse_class_count(wanted_.classes[0]);
    } else {
      table_.classes = std::max<std::int64_t>(2, std::int64_t{1} + std::ranges::max(table_.labels));
    }
    return std::move(table_);
  }

  void refuse_names_and_notes() const {
    std::vector<std::string> columns;
    for (std::size_t i = 0; i < categories_.size(); ++i) {
      if (categories_[i] && !plan_.categorical[i] && categories_[i]->look_like_names())
        columns.push_back(name_of(i));
    }
    if (columns.empty()) return;
    refuse_file(
        file_, 0,
        "too many different strings for categories in column " + joined(columns) + "; " + without(columns));
  }

  void name_features() {
    const auto width = static_cast<std::size_t>(table_.columns);
    const bool categorical =
        std::ranges::any_of(categories_, [](const auto& found) { return found && !found->names().empty(); });
    for (std::size_t i = 0; i < width; ++i) {
      if (counts_rows_[i] && std::ssize(table_.labels) >= kFewestCounted)
        table_.counting.push_back(name_of(i));
      if (!named_ && !categorical) continue;
      FeatureColumn feature{named_                     ? plan_.names[i]
                            : wanted_.features.empty() ? name_of(i)
                                                       : parse_column(wanted_.features[i]).name};
      if (categories_[i] && !(wanted_.is_part && categories_[i]->names().empty())) {
        if (categories_[i]->names().empty())
          refuse_file(file_, 0,
                      "column " + name_of(i) + " has no value; data.drop = " + name_of(i) + " leaves it out");
        if (plan_.categories[i].empty() || wanted_.more_categories) sort_categories(i, width);
        feature.categories = categories_[i]->names();
      }
      table_.names.push_back(column_text(feature));
    }
  }

  void sort_categories(std::size_t feature, std::size_t width) {
    const std::vector<std::int32_t> numbers = categories_[feature]->sort();
    for (std::size_t at = feature; at < table_.values.size(); at += width) {
      float& value = table_.values[at];
      if (value >= 0) value = static_cast<float>(numbers[static_cast<std::size_t>(value)]);
    }
  }

  // A dash among numbers is no class, beside a plus it is one.
  bool are_missing_numbers() const {
    return std::ranges::all_of(names_, [](const auto& name) { return is_missing_number(name.first); }) &&
           std::ranges::any_of(table_.labels, [](std::int32_t label) { return label >= 0; });
  }

  void leave_out_unnumbered() {
    if (!wanted_.may_miss)
      refuse_file(file_, 0,
                  "column " + table_.label_column + " has numbers and " + shown(names_.begin()->first) +
                      "; data.missing = drop leaves rows without a label out");
    std::size_t kept = 0;
    const auto width = static_cast<std::size_t>(table_.columns);
    for (std::size_t i = 0; i < table_.labels.size(); ++i) {
      if (table_.labels[i] < 0) continue;
      for (std::size_t f = 0; f < width; ++f) table_.values[kept * width + f] = table_.values[i * width + f];
      if (!table_.owners.empty()) table_.owners[kept] = table_.owners[i];
      table_.places[kept] = table_.places[i];
      table_.labels[kept++] = table_.labels[i];
    }
    table_.unlabelled += static_cast<std::int64_t>(table_.labels.size() - kept);
    table_.values.resize(kept * width);
    if (!table_.owners.empty()) table_.owners.resize(kept);
    table_.labels.resize(kept);
    table_.places.resize(kept);
    names_.clear();
  }

  // Names, and numbers among them, become classes in the order of the alphabet.
  void number_names() {
    constexpr std::size_t kFewRows = 20;
    const std::string column = "column " + table_.label_column;
    if (names_.size() > table_.labels.size() / 2 && table_.labels.size() >= kFewRows)
      refuse_file(file_, 0,
                  column +
                      " has another text in nearly every row; data.label = COLUMN names that of the "
                      "classes");
    std::map<std::string, std::int32_t> numbers;
    for (const auto& [name, index] : names_) {
      if (name.find(',') != std::string::npos)
        refuse_file(file_, 0, "class " + shown(name) + " has a comma, which separates the names of classes");
      numbers.emplace(name, 0);
    }
    for (const std::int32_t label : table_.labels) {
      if (label >= 0) numbers.emplace(std::to_string(label), 0);
    }
    for (auto& [name, number] : numbers) {
      number = static_cast<std::int32_t>(table_.class_names.size());
      table_.class_names.push_back(name);
    }
    if (wanted_.classes.size() == 1 || (numbers.size() == 1 && !wanted_.is_part))
      refuse_class_names(file_, table_);
    std::vector<std::int32_t> of_name(names_.size());
    for (const auto& [name, index] : names_) of_name[static_cast<std::size_t>(index)] = numbers.at(name);
    for (std::int32_t& label : table_.labels)
      label = label < 0 ? of_name[static_cast<std::size_t>(-1 - label)] : numbers.at(std::to_string(label));
  }

  std::string_view file_;
  CsvColumns wanted_;
  MergedClasses merged_;
  bool named_ = false;
  DecimalMarks marks_;
  CsvPlan plan_;
  std::size_t fields_ = 0;
  std::vector<std::string> columns_;                   // the first line, or row
  std::vector<std::optional<Categories>> categories_;  // per feature; not set: it has numbers
  std::vector<float> last_;                            // row
  std::vector<bool> counts_rows_;                      // features that grow by one per row
  std::map<std::string, std::int32_t, std::less<>> clients_;
  std::map<std::string, std::int32_t, std::less<>> names_;  // classes, numbered as they come
  std::map<std::string, std::int32_t, std::less<>> listed_;  // the classes of data.classes
  std::vector<double> offsets_;                              // per feature
  double target_offset_ = 0;
  CsvTable table_;
};

}  // namespace

void refuse_class_names(std::string_view file, const CsvTable& table) {
  const std::string reason =
      std::string(file) + ": the classes of column " + table.label_column +
      " have names; give all of them: data.classes = " + joined(table.class_names, ",") +
      (table.class_names.size() == 1 ? ",..." : "");
  throw FileError(reason);
}

CsvTable parse_csv(std::string_view file, std::string_view text, const CsvColumns& columns) {
  return Parser(file, columns).parse(text);
}

}  // namespace gossamer
