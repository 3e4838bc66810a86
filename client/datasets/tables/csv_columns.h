#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// The layout of a training file, by which a later file without a header is read. Positions count from 0.
struct TableForm {
  bool has_header = false;
  std::int64_t fields = 0;               // per row, without blank ones at its end; 0: the layout is unknown
  std::int64_t blank_fields = 0;         // at the end of each row
  std::int64_t label = 0;                // position of the class or number
  std::vector<std::int64_t> features{};  // position of each column of features; -1: the file lacks it
  // Fields that are written otherwise than their category or word for a missing value, and that name.
  std::map<std::string, std::string> spellings{};
};

// What the configuration says of a file's columns: their names, or their numbers from 1.
struct CsvColumns {
  std::string label;                   // empty: found by its name, or the last one
  std::vector<std::string> drop{};     // no features
  std::vector<std::string> classes{};  // their names, in the order of their numbers; or one number: how many
  bool numbers = false;                // labels are any numbers, not classes
  std::string client{};                // says whose a row is; empty: none does
  // In their order, as data.columns lists them (feature_columns.h); empty: all other columns, in the file's.
  std::vector<std::string> features{};
  bool by_name = false;   // all other columns in the order of their names
  bool may_miss = false;  // features without a value are NaN, and rows without a label are left out
  // Rows to predict classes for: they need no label, but this number of columns with features. 0: rows with
  // labels.
  std::size_t unlabelled_features = 0;
  std::vector<std::string> categorical{};  // have categories, though these may look like numbers
  bool kinds_known = false;                // features without categories have numbers
  bool more_categories = false;            // than `features` lists may occur, and become features
  std::string merges{};                    // data.merge_classes, in place of `classes`
  std::size_t known_features = 0;          // columns of features in an earlier file; 0: unknown
  TableForm form{};                        // an earlier file's, if this one has no names to go by
  bool may_lack_features = false;          // a listed column that a header lacks has missing values
  bool is_test = false;                    // the file may lack the column of clients, or values in it
  bool is_part = false;           // other files may have further classes, and values of empty columns
  std::vector<bool> undecided{};  // features without a value so far, despite `kinds_known`
  std::string label_hint{};       // ends the refusal of a file without the label
};

// The position of a feature whose column the file lacks.
inline constexpr std::size_t kAbsentColumn = static_cast<std::size_t>(-1);

// Where a row has what.
struct CsvPlan {
  std::vector<std::size_t> features;
  std::vector<std::vector<std::string>> categories;  // that are listed for each feature
  std::vector<bool> categorical;                     // features that have some, listed or not
  std::optional<std::size_t> label;
  std::optional<std::size_t> client;
  std::vector<std::string> names;    // of the features; empty if the file has none
  bool label_found_by_name = false;  // although another column is the last one
  std::int64_t spare = 0;            // columns that are neither used nor dropped
};

// `first`: the first row, whose fields are the columns' names if `named`. `blank`: columns without anything,
// as separators at the ends of lines make them. `file` is for messages. Throws ConfigError for a column that
// the file lacks, and FileError if none is left for features.
CsvPlan plan_columns(std::string_view file, const std::vector<std::string>& first,
                     const std::vector<bool>& blank, bool named, const CsvColumns& wanted);

TableForm form_of_plan(const CsvPlan& plan, const std::vector<bool>& blank, bool named);

}  // namespace gossamer
