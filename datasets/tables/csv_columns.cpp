#include "datasets/tables/csv_columns.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <set>
#include <utility>

#include "core/error.h"
#include "core/text/text.h"
#include "datasets/files/data_file.h"
#include "datasets/tables/feature_columns.h"

namespace gossamer {
namespace {

bool is_digit(char c) { return c >= '0' && c <= '9'; }

// Compares names in natural order: pixel2 comes before pixel10.
bool natural_less(std::string_view a, std::string_view b) {
  while (!a.empty() && !b.empty()) {
    if (is_digit(a[0]) && is_digit(b[0])) {
      const auto take_number = [](std::string_view& text) {
        text.remove_prefix(std::min(text.find_first_not_of('0'), text.size()));
        const auto end = std::ranges::find_if_not(text, is_digit) - text.begin();
        const std::string_view digits = text.substr(0, static_cast<std::size_t>(end));
        text.remove_prefix(digits.size());
        return digits;
      };
      const std::string_view first = take_number(a), second = take_number(b);
      if (first.size() != second.size()) return first.size() < second.size();
      if (first != second) return first < second;
      continue;
    }
    if (a[0] != b[0]) return a[0] < b[0];
    a.remove_prefix(1);
    b.remove_prefix(1);
  }
  return a.size() < b.size();
}

class ColumnPlanner {
 public:
  ColumnPlanner(std::string_view file, const std::vector<std::string>& first, const std::vector<bool>& blank,
                bool named, const CsvColumns& wanted)
      : file_(file), first_(first), named_(named), wanted_(wanted), free_(blank) {
    free_.flip();
    for (const std::string& name : first) names_.push_back(plain_column_name(name));
    keep_empty_columns_as_features();
    while (last_ > 0 && !free_[last_]) --last_;
  }

  CsvPlan plan() {
    if (wanted_.form.fields > 0 && !matches_by_name()) return plan_from_known_layout();
    for (const std::string& column : wanted_.drop) {
      // A site may lack a column that data.drop would remove anyway.
      if (!find(column) && named_ && wanted_.may_lack_features && !wanted_.features.empty()) continue;
      free_[require_column(column, "data.drop")] = false;
    }
    if (has_client_column()) {
      plan_.client = require_column(wanted_.client, "data.client_column");
      free_[*plan_.client] = false;
    }
    if (has_row_numbers()) free_[0] = false;
    if (has_label_column()) {
      choose_label_column();
      free_[*plan_.label] = false;
    }
    choose_feature_columns();
    if (named_ && !wanted_.features.empty()) plan_.spare = std::ranges::count(free_, true);
    mark_categorical();
    if (std::ranges::all_of(plan_.features, [](std::size_t i) { return i == kAbsentColumn; }))
      refuse_file(file_, 0,
                  plan_.features.empty() ? "no column is left for features"
                                         : "has none of data.columns = " + joined(wanted_.features, ","));
    auto absent = absent_.begin();
    for (const std::size_t i : plan_.features) {
      if (named_) plan_.names.push_back(i == kAbsentColumn ? *absent++ : names_[i]);
    }
    return std::move(plan_);
  }

 private:
  // Returns whether the first column is an unnamed row index, as pandas and R write it.
  bool has_row_numbers() const {
    return named_ && names_.size() > 1 && names_[0].empty() && !names_[1].empty();
  }

  // Without a header, a column of empty fields is a feature if the row would be too short otherwise.
  void keep_empty_columns_as_features() {
    const std::size_t features = wanted_.features.empty() ? wanted_.known_features : wanted_.features.size();
    if (named_ || features == 0 || wanted_.unlabelled_features > 0) return;
    std::set<std::string> others(wanted_.drop.begin(), wanted_.drop.end());
    if (!wanted_.client.empty()) others.insert(wanted_.client);
    const std::size_t fields = std::min(features, free_.size()) + others.size() + 1;
    if (std::cmp_less(std::ranges::count(free_, true), fields))
      std::fill_n(free_.begin(), std::min(fields, free_.size()), true);
  }

  // Returns whether the file has a client column. A test file may lack it, so in a narrower file the column's
  // number is ignored: it would point to another column.
  bool has_client_column() const {
    if (wanted_.client.empty() || !wanted_.is_test) return !wanted_.client.empty();
    return find(wanted_.client) &&
           (std::ssize(first_) >= wanted_.form.fields || !std::ranges::all_of(wanted_.client, is_digit));
  }

  bool matches_by_name() const {
    if (!named_ || wanted_.features.empty()) return false;
    return wanted_.form.has_header || std::ranges::any_of(wanted_.features, [](const std::string& feature) {
             return !std::ranges::all_of(parse_column(feature).name, is_digit);
           });
  }

  // Returns which of the earlier file's columns a headerless file has, in their order: all or, if it needs no
  // label, all but the label, or only the features.
  std::vector<bool> present_columns() const {
    const TableForm& form = wanted_.form;
    std::int64_t width = std::ssize(first_);
    for (std::int64_t cut = 0; width > 1 && !free_[static_cast<std::size_t>(width - 1)]; ++cut, --width) {
      if (cut >= form.blank_fields && width <= form.fields) break;
    }
    std::vector<bool> all(static_cast<std::size_t>(form.fields), true), needed(all.size());
    for (const std::int64_t at : form.features) {
      if (at >= 0) needed[static_cast<std::size_t>(at)] = true;
    }
    const auto features = std::ranges::count(needed, true);
    if (width == form.fields) return all;
    const bool needs_label = wanted_.unlabelled_features == 0;
    const std::string found = std::to_string(width) + " columns";
    if (needs_label || (width != form.fields - 1 && width != features))
      refuse_file(file_, 0,
                  found + "; expected " + std::to_string(form.fields) + " as in the training data" +
                      (!needs_label          ? ", or its " + std::to_string(features) + " features"
                       : width < form.fields ? wanted_.label_hint
                                             : ""));
    // Refuses an ambiguous column order: the training file's features were found by name, not by position.
    if (form.has_header && (width != features || !std::ranges::is_sorted(form.features)))
      refuse_file(file_, 0,
                  found + " without names; expected a first line with them, as in the training data");
    all[static_cast<std::size_t>(form.label)] = false;
    return width == features ? needed : all;
  }

  CsvPlan plan_from_known_layout() {
    const std::vector<bool> present = present_columns();
    const auto here = [&](std::int64_t at) {
      if (at < 0 || !present[static_cast<std::size_t>(at)]) return kAbsentColumn;
      return static_cast<std::size_t>(std::count(present.begin(), present.begin() + at, true));
    };
    if (const std::size_t label = here(wanted_.form.label); label != kAbsentColumn) plan_.label = label;
    if (!wanted_.client.empty() && !std::ranges::contains(present, false))
      plan_.client = find(wanted_.client);
    for (std::size_t i = 0; i < wanted_.form.features.size(); ++i) {
      const std::size_t at = here(wanted_.form.features[i]);
      const FeatureColumn column = i < wanted_.features.size() ? parse_column(wanted_.features[i])
                                                               : FeatureColumn{std::to_string(at + 1)};
      plan_.features.push_back(at);
      plan_.categories.push_back(column.categories);
      if (named_) plan_.names.push_back(column.name);
    }
    if (has_row_numbers() && (plan_.label == 0U || std::ranges::contains(plan_.features, 0U)))
      refuse_file(file_, 0,
                  "the first column has no name, as row numbers have; expected the columns of the training "
                  "data (in pandas, write with index=False)");
    mark_categorical();
    return std::move(plan_);
  }

  std::optional<std::size_t> find(const std::string& wanted) const {
    const std::string name = plain_column_name(wanted);
    for (std::size_t i = 0; named_ && i < names_.size(); ++i) {
      if (names_[i] == name) return i;
    }
    std::size_t number = 0;
    const auto [end, status] = std::from_chars(name.data(), name.data() + name.size(), number);
    if (status == std::errc{} && end == name.data() + name.size() && number >= 1 && number <= first_.size())
      return number - 1;
    return std::nullopt;
  }

  std::size_t require_column(const std::string& wanted, const char* key, const std::string& hint = {}) const {
    if (const auto found = find(wanted)) return *found;
    throw ConfigError(std::string(key) + " = " + wanted + ": " + std::string(file_) +
                      " has no such column; expected " +
                      (named_ ? "one of " + joined(first_) + ", or " : "") + "a number from 1 to " +
                      std::to_string(first_.size()) + hint);
  }

  bool has_label_column() const {
    if (wanted_.unlabelled_features == 0) return true;
    if (named_ && !wanted_.features.empty()) return false;  // the features are known by their names
    return std::cmp_greater(std::ranges::count(free_, true), wanted_.unlabelled_features);
  }

  void choose_label_column() {
    if (!wanted_.label.empty()) {
      if (!wanted_.label_hint.empty() && !find(wanted_.label))
        refuse_file(file_, 0, "no column " + wanted_.label + wanted_.label_hint);
      plan_.label = require_column(wanted_.label, "data.label");
      return;
    }
    std::size_t label = last_;
    while (label > 0 && !free_[label]) --label;
    std::vector<std::size_t> found;
    for (std::size_t i = 0; named_ && i < names_.size(); ++i) {
      constexpr std::array<std::string_view, 3> kNames{"label", "class", "target"};
      if (free_[i] && std::ranges::contains(kNames, names_[i])) found.push_back(i);
    }
    if (named_ && found.size() != 1) found = non_feature_columns();
    plan_.label = found.size() == 1 ? found[0] : label;
    plan_.label_found_by_name = plan_.label != last_;
  }

  std::vector<std::size_t> non_feature_columns() const {
    std::vector<std::size_t> beside;
    for (std::size_t i = 0; i < names_.size() && !wanted_.features.empty(); ++i) {
      const bool is_feature = std::ranges::any_of(wanted_.features, [&](const std::string& feature) {
        return parse_column(feature).name == names_[i];
      });
      if (free_[i] && !is_feature) beside.push_back(i);
    }
    return beside;
  }

  void choose_feature_columns() {
    if (!wanted_.features.empty() && named_) {
      for (const std::string& feature : wanted_.features) add_planned_feature(feature);
      return;
    }
    for (std::size_t i = 0; i < free_.size(); ++i) {
      if (free_[i]) plan_.features.push_back(i);
    }
    if (named_ && wanted_.by_name)
      std::ranges::stable_sort(plan_.features, natural_less, [&](std::size_t i) { return names_[i]; });
    if (!wanted_.features.empty() && wanted_.features.size() != plan_.features.size())
      throw ConfigError("data.columns = " + joined(wanted_.features, ",") + ": " + std::string(file_) +
                        " has no names of columns, and " + std::to_string(plan_.features.size()) +
                        " features");
    for (const std::string& feature : wanted_.features)
      plan_.categories.push_back(parse_column(feature).categories);
    plan_.categories.resize(plan_.features.size());
  }

  bool is_optional(std::size_t feature) const {
    const std::vector<std::int64_t>& earlier = wanted_.form.features;
    return wanted_.may_lack_features || (feature < earlier.size() && earlier[feature] < 0);
  }

  // Adds the column of one entry of data.columns to the plan. Columns of the same name keep their order.
  void add_planned_feature(const std::string& text) {
    const FeatureColumn feature = parse_column(text);
    const auto take = [&](std::size_t at) {
      free_[at] = false;
      plan_.features.push_back(at);
      plan_.categories.push_back(feature.categories);
    };
    for (std::size_t i = 0; i < names_.size(); ++i) {
      if (free_[i] && names_[i] == feature.name) return take(i);
    }
    if (!find(feature.name) && is_optional(plan_.features.size())) {
      plan_.features.push_back(kAbsentColumn);
      plan_.categories.push_back(feature.categories);
      absent_.push_back(feature.name);
      return;
    }
    const std::size_t at = require_column(feature.name, "data.columns",
                                          "; with data.missing = mean an empty column of that name will do");
    if (free_[at]) take(at);
  }

  void mark_categorical() {
    std::vector<bool> categorical(first_.size());
    for (const std::string& column : wanted_.categorical) {
      const bool is_absent = std::ranges::contains(absent_, plain_column_name(column));
      if (!is_absent && (!wanted_.kinds_known || find(column)))
        categorical[require_column(column, "data.categorical")] = true;
    }
    for (std::size_t i = 0; i < plan_.features.size(); ++i) {
      const std::size_t at = plan_.features[i];
      plan_.categorical.push_back((at != kAbsentColumn && categorical[at]) || !plan_.categories[i].empty());
    }
  }

  std::string_view file_;
  const std::vector<std::string>& first_;
  bool named_;
  const CsvColumns& wanted_;
  std::vector<std::string> names_;
  std::vector<std::string> absent_;       // features that the file lacks
  std::vector<bool> free_;                // per column: still available as a feature
  std::size_t last_ = first_.size() - 1;  // the last column that is not blank
  CsvPlan plan_;
};

}  // namespace

CsvPlan plan_columns(std::string_view file, const std::vector<std::string>& first,
                     const std::vector<bool>& blank, bool named, const CsvColumns& wanted) {
  return ColumnPlanner(file, first, blank, named, wanted).plan();
}

TableForm form_of_plan(const CsvPlan& plan, const std::vector<bool>& blank, bool named) {
  TableForm form;
  form.has_header = named;
  form.label = static_cast<std::int64_t>(plan.label.value_or(0));
  std::int64_t last = form.label;
  for (const std::size_t at : plan.features) {
    form.features.push_back(at == kAbsentColumn ? -1 : static_cast<std::int64_t>(at));
    last = std::max(last, form.features.back());
  }
  form.fields = std::ssize(blank);
  while (form.fields > last + 1 && blank[static_cast<std::size_t>(form.fields - 1)]) --form.fields;
  form.blank_fields = std::ssize(blank) - form.fields;
  return form;
}

}  // namespace gossamer
