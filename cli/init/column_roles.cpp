#include "cli/init/column_roles.h"

#include <algorithm>
#include <cctype>
#include <initializer_list>
#include <string_view>
#include <utility>

#include "cli/init/draft.h"
#include "core/error.h"
#include "core/text/text.h"
#include "core/text/words.h"
#include "datasets/files/data_file.h"
#include "datasets/files/part_names.h"
#include "datasets/tables/categories.h"
#include "datasets/tables/feature_columns.h"

namespace gossamer::init {
namespace {

using Names = std::initializer_list<std::string_view>;

constexpr std::size_t kFewValues = 20;
constexpr double kNearlyUnique = 1.1;  // rows per value
constexpr double kWellRepeated = 5;

bool is_among(std::string_view word, Names names) { return std::ranges::contains(names, word); }

bool has_heading_among(const ColumnProfile& column, Names names) {
  return is_among(joined(words_of(column.heading), "_"), names);
}

bool heading_has_word(const ColumnProfile& column, Names names) {
  return std::ranges::any_of(words_of(column.heading),
                             [&](const std::string& word) { return is_among(word, names); });
}

bool heading_ends_with_word(const ColumnProfile& column, Names names) {
  const std::vector<std::string> words = words_of(column.heading);
  return !words.empty() && is_among(words.back(), names);
}

bool has_repeated_values(const ColumnProfile& column) {
  return column.values.size() <= kMostFoundCategories && column.rows_per_value() >= kWellRepeated;
}

// Returns whether a column has codes without an order, such as ids or postcodes.
bool holds_unordered_codes(const ColumnProfile& column) {
  return column.are_whole && heading_ends_with_word(column, {"id", "zip", "zipcode", "postcode", "code"});
}

bool is_row_number(const ColumnProfile& column) {
  constexpr std::int64_t kFewestRows = 20;
  if (column.words > 0 || !column.are_whole || column.numbers < kFewestRows) return false;
  // Row numbers either mostly rise by 1 (each site's file may restart them), or are a shuffled range.
  const bool counts_on =
      column.steps_of_one * 10 >= column.numbers * 9 && column.values.size() >= kFewestRows;
  return counts_on || (column.rows_per_value() == 1 &&
                       column.most - column.least + 1 == static_cast<double>(column.numbers));
}

bool is_identifier(const ColumnProfile& column, bool first_without_header) {
  if (column.are_whole && heading_ends_with_word(column, {"id", "uuid", "guid", "mrn"}))
    return !has_repeated_values(column);
  if (!column.are_whole || column.rows_per_value() > kNearlyUnique) return false;
  constexpr double kLongNumber = 100'000;
  return heading_ends_with_word(column, {"index", "idx", "no", "nr", "number", "key"}) ||
         (first_without_header && column.most >= kLongNumber);
}

// Returns whether a number is written like 1.234.567,89. No date has three digits between its dots.
bool has_dots_between_thousands(const std::string& text) {
  const std::size_t dot = text.find('.');
  return dot != std::string::npos && text.find_first_not_of("0123456789", dot + 1) == dot + 4 &&
         text[dot + 4] == '.';
}

bool has_dates(const ColumnProfile& column) {
  const std::string& example = column.with_signs;
  if (has_dots_between_thousands(example)) return false;
  return heading_has_word(column, {"date", "datetime", "timestamp", "dob"}) || example.contains(':') ||
         std::ranges::count_if(example, [](char c) { return c == '-' || c == '/' || c == '.'; }) >
             (example.starts_with('-') ? 2 : 1);
}

// Returns why column i cannot be a feature; empty if it can.
std::string why_unusable(const TableProfile& table, std::size_t i) {
  const ColumnProfile& column = table.columns[i];
  if (column.present() == 0) return "empty";
  const bool unnamed = column.heading.empty() ? i == 0 : column.name.starts_with("unnamed: ");
  if ((table.has_header && unnamed) || is_row_number(column)) return "row numbers";
  if (is_identifier(column, i == 0 && !table.has_header)) return "an identifier";
  if (has_dates(column)) return "dates or times";
  if (!column.with_signs.empty()) return "numbers with signs";
  if (column.words == 0)
    return holds_unordered_codes(column) && !has_repeated_values(column) ? "too many codes" : "";
  if (has_unreadable_numbers(column)) return "numbers mixed with text";
  const bool few = column.values.size() <= kFewValues && column.rows_per_value() > kNearlyUnique;
  return few || has_repeated_values(column) ? "" : "names or free text";
}

bool is_price(const ColumnProfile& column) {
  return heading_ends_with_word(column, {"price", "saleprice", "msrp", "charges", "sales"});
}

// Returns whether a column has numbers that the reader cannot parse. Only its name tells "USD 120" from text.
bool has_unparsable_numbers(const ColumnProfile& column) {
  return has_unreadable_numbers(column) ||
         ((is_price(column) || has_heading_among(column, {"y", "outcome"})) && column.is_text() &&
          !has_dates(column) && column.values.size() > kFewValues && !has_repeated_values(column));
}

// Returns what is_class_label() would, had the column been saved with plain numbers.
bool would_hold_classes(const ColumnProfile& column) {
  return is_class_label(column) && (!has_unparsable_numbers(column) ||
                                    (column.values.size() <= kFewValues && has_repeated_values(column)));
}

bool is_named_like_label(const ColumnProfile& column) {
  return has_heading_among(column, {"label", "target", "class"});
}

class RoleFinder {
 public:
  RoleFinder(const TableProfile& table, const Options& given, std::string file)
      : table_(table), given_(given), file_(std::move(file)) {
    found_.roles.resize(table.columns.size(), Role::number);
    found_.reasons.resize(table.columns.size());
  }

  ColumnRoles find(bool files_are_sites) {
    for (std::size_t i = 0; i < table_.columns.size(); ++i) {
      if (column(i).words > 0 || holds_unordered_codes(column(i))) found_.roles[i] = Role::categories;
      if (std::string reason = why_unusable(table_, i); !reason.empty()) exclude_column(i, std::move(reason));
    }
    for (const std::size_t i : listed_columns("data.categorical")) found_.roles[i] = Role::categories;
    for (const std::size_t i : listed_columns("data.drop")) exclude_column(i, "data.drop");
    const std::vector<std::size_t> label = listed_columns("data.label");
    if (!label.empty()) found_.roles[label[0]] = Role::label;
    choose_site_column(files_are_sites);
    found_.label = label.empty() ? guess_label() : label[0];
    found_.roles[found_.label] = Role::label;
    if (table_.has_header && !given_.text("data.columns").empty()) keep_listed_columns();
    if (features().empty())
      throw FileError(file_ + ": no column beside the label " + column(found_.label).name +
                      " can be a feature; expected numbers or categories");
    return std::move(found_);
  }

 private:
  const ColumnProfile& column(std::size_t i) const { return table_.columns[i]; }
  bool is_feature(std::size_t i) const {
    return found_.roles[i] == Role::number || found_.roles[i] == Role::categories;
  }

  std::vector<std::size_t> features() const {
    std::vector<std::size_t> all;
    for (std::size_t i = 0; i < table_.columns.size(); ++i) {
      if (is_feature(i)) all.push_back(i);
    }
    return all;
  }

  void exclude_column(std::size_t i, std::string reason) {
    found_.roles[i] = Role::left_out;
    found_.reasons[i] = std::move(reason);
  }

  std::size_t column_index(const std::string& key, const std::string& name) const {
    const auto found = std::ranges::find(table_.columns, plain_column_name(name), &ColumnProfile::name);
    if (found != table_.columns.end()) return static_cast<std::size_t>(found - table_.columns.begin());
    std::vector<std::string> names;
    for (std::size_t i = 0; i < table_.columns.size(); ++i) {
      if (name == std::to_string(i + 1)) return i;
      names.push_back(column(i).name);
    }
    throw ConfigError(key + " = " + name + ": " + file_ + " has no such column; expected " +
                      (table_.has_header ? "one of " + shortened_list(names) + ", or " : "") +
                      "a number from 1 to " + std::to_string(names.size()));
  }

  // Returns the columns that the user has named in the setting `key`.
  std::vector<std::size_t> listed_columns(const std::string& key) const {
    const std::string& text = given_.text(key);
    if (text.empty()) return {};
    if (key == "data.label" || key == "data.client_column") return {column_index(key, text)};
    std::vector<std::size_t> columns;
    for (const std::string& entry : split(text))
      columns.push_back(column_index(key, parse_column(entry).name));
    return columns;
  }

  void keep_listed_columns() {
    const std::vector<std::size_t> kept = listed_columns("data.columns");
    for (const std::size_t i : features()) exclude_column(i, "not in data.columns");
    for (const std::size_t i : kept) {
      if (found_.roles[i] == Role::left_out)
        found_.roles[i] = column(i).is_text() ? Role::categories : Role::number;
    }
  }

  void choose_site_column(bool files_are_sites) {
    if (given_.given("data.client_column")) {
      for (const std::size_t i : listed_columns("data.client_column")) found_.site = i;
    } else {
      const std::vector<std::size_t> wanted = listed_columns("data.categorical");
      for (const std::size_t i : features()) {
        if (!is_site_name(column(i).heading) || !column(i).are_whole || std::ranges::contains(wanted, i))
          continue;
        if (files_are_sites || column(i).sorted_distinct_values().size() == 1) {
          exclude_column(i, "the site's name");
        } else if (!found_.site && has_repeated_values(column(i))) {
          found_.site = i;
        }
      }
    }
    if (found_.site) found_.roles[*found_.site] = Role::site;
  }

  std::size_t accept_label_column(std::size_t i, const char* reason) {
    if (!is_feature(i) && !is_named_like_label(column(i)) && !would_hold_classes(column(i)))
      throw FileError(file_ + ": column " + column(i).name + " seems to be the label, but has values like " +
                      shown(column(i).first_word) +
                      "; save it with plain numbers and empty fields, or name the label with --data.label");
    found_.label_reason = reason;
    return i;
  }

  // Returns the column whose name suggests a label most. Throws ConfigError if several do so alike.
  std::optional<std::size_t> label_by_name(const std::vector<std::size_t>& candidates) const {
    const auto only_with = [&](const auto& fits) {
      std::optional<std::size_t> only;
      std::vector<std::string> names;
      for (const std::size_t i : candidates) {
        if (!fits(column(i))) continue;
        only = i;
        names.push_back(column(i).name);
      }
      if (names.size() < 2) return only;
      if (only != candidates.back()) names.push_back(column(candidates.back()).name + " (the last)");
      throw ConfigError(file_ + ": the label may be any of the columns " + shortened_list(names) +
                        "; name it with --data.label, and others that new rows will lack with --data.drop");
    };
    const Names plain{"label", "labels", "target", "outcome"};
    const Names usual{"diagnosis", "survived", "churn",     "churned", "exited", "attrition",
                      "fraud",     "response", "mortality", "died",    "death",  "readmitted"};
    // A column "y" is the label if it is last, or if no column "x" suggests that it is a coordinate.
    const bool y_is_label =
        has_heading_among(column(candidates.back()), {"y"}) ||
        std::ranges::none_of(candidates, [&](std::size_t i) { return has_heading_among(column(i), {"x"}); });
    if (const auto i = only_with([&](const auto& c) { return has_heading_among(c, plain); })) return i;
    if (const auto i = only_with([&](const auto& c) { return y_is_label && has_heading_among(c, {"y"}); }))
      return i;
    if (const auto i =
            only_with([&](const auto& c) { return heading_has_word(c, plain) && would_hold_classes(c); }))
      return i;
    if (has_heading_among(column(candidates.back()), {"class"})) return candidates.back();
    if (const auto i =
            only_with([&](const auto& c) { return heading_has_word(c, usual) && would_hold_classes(c); }))
      return i;
    return only_with([](const auto& c) { return has_heading_among(c, {"class", "species"}); });
  }

  // Returns whether the first column seems to be the label, as is common in tables of measurements.
  bool is_first_column_label(const std::vector<std::size_t>& candidates) const {
    const ColumnProfile &first = column(candidates.front()), &last = column(candidates.back());
    if (!would_hold_classes(first) || has_heading_among(first, {"sex", "gender"}) || candidates.size() < 3)
      return false;
    const auto others = [&](const auto& fits) {
      return std::count_if(candidates.begin() + 1, candidates.end(),
                           [&](std::size_t i) { return fits(column(i)); });
    };
    // If the last column is the only other one with integers, that column is more likely the label.
    if (last.are_whole && others([](const auto& c) { return c.are_whole; }) == 1) return false;
    return others(would_hold_classes) == 0 ||
           (!table_.has_header && first.is_text() && last.values.size() > 2 &&
            others([](const auto& c) { return c.is_text(); }) == 0);
  }

  std::size_t guess_label() {
    // `varying` gets the usable columns with several values. `named` gets all that may be chosen by name,
    // since a column called "label" is the label even with a single value or very many.
    std::vector<std::size_t> named, varying;
    for (std::size_t i = 0; i < table_.columns.size(); ++i) {
      if (found_.roles[i] == Role::site || found_.reasons[i] == "data.drop") continue;
      // A column of unreadable numbers stays a candidate, or a wrong column would become the label.
      const bool competes =
          is_feature(i) || (has_unparsable_numbers(column(i)) && found_.reasons[i] != "an identifier");
      if (competes || (is_named_like_label(column(i)) && column(i).present() > 0)) named.push_back(i);
      if (competes && column(i).sorted_distinct_values().size() > 1) varying.push_back(i);
    }
    if (varying.empty())
      throw FileError(file_ + ": " + count_with_noun(table_.rows, "row") +
                      " without a column of numbers or categories that vary; expected features and a label");
    if (const auto i = label_by_name(named)) return accept_label_column(*i, "by its name");
    // Without a header even a constant last column counts, since one site may have seen a single class.
    const std::size_t last = table_.has_header ? varying.back() : named.back();
    for (std::size_t at = varying.size(); at-- > 0;) {
      const ColumnProfile& candidate = column(varying[at]);
      // mpg is a label only as the first column's whole name; otherwise it is the unit of a feature.
      const bool fits = is_price(candidate) || (at == 0 && has_heading_among(candidate, {"mpg"}));
      if (fits && !would_hold_classes(column(last))) return accept_label_column(varying[at], "by its name");
    }
    if (is_first_column_label(varying))
      return accept_label_column(varying.front(), "the only column that looks like classes");
    return accept_label_column(last, "the last usable column");
  }

  const TableProfile& table_;
  const Options& given_;
  std::string file_;
  ColumnRoles found_;
};

}  // namespace

bool has_unreadable_numbers(const ColumnProfile& column) {
  if (column.words == 0 || has_dates(column)) return false;
  // Tell measurements such as "12 kg" from names: nearly all of the former begin with a digit.
  const auto with_digit = std::ranges::count_if(column.values, [](const auto& value) {
    return std::isdigit(static_cast<unsigned char>(value.first[0])) != 0;
  });
  const bool begin_as_numbers = with_digit * 10 >= std::ssize(column.values) * 8;
  return !column.with_signs.empty() ||
         (column.values.size() > kFewValues && (!column.is_text() || begin_as_numbers));
}

bool is_class_label(const ColumnProfile& column) {
  if (column.is_text()) return true;
  const std::size_t values = column.sorted_distinct_values().size();
  if (values <= 2) return true;
  constexpr double kRowsPerClass = 3;
  if (!column.are_whole || column.rows_per_value() < kRowsPerClass) return false;
  return values <= kFewValues ||
         (has_heading_among(column, {"label", "class"}) && column.knows_all_distinct_values());
}

ColumnRoles assign_roles(const TableProfile& table, const Options& given, bool files_are_sites,
                         const std::string& file) {
  return RoleFinder(table, given, file).find(files_are_sites);
}

}  // namespace gossamer::init
