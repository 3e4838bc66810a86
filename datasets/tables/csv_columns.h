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
  std::int64_t fields = 0;               // fields per row, without trailing blanks; 0: layout unknown
  std::int64_t blank_fields = 0;         // blank fields at the end of each row
  std::int64_t label = 0;                // position of the label's column
  std::vector<std::int64_t> features{};  // position of each feature column; -1: the file lacks it
  // Maps each variant spelling in the file to its category, or to the word for a missing value.
  std::map<std::string, std::string> spellings{};
};

// The requested use of a table's columns. A column is given by its name, or by its number from 1.
struct CsvColumns {
  std::string label;                   // label column; empty: found by a usual name, or the last one
  std::vector<std::string> drop{};     // columns to ignore
  std::vector<std::string> classes{};  // class names in index order, or one entry: their count
  bool numbers = false;                // labels are regression targets, not classes
  std::string client{};                // column that names each row's client; empty: none
  // Feature columns as data.columns lists them (feature_columns.h); empty: all others, in the file's order.
  std::vector<std::string> features{};
  bool by_name = false;   // sort unlisted feature columns by name, not by position
  bool may_miss = false;  // missing features become NaN, and rows without a label are dropped
  // The number of feature columns if the rows are for prediction and need no label; 0: rows have labels.
  std::size_t unlabelled_features = 0;
  std::vector<std::string> categorical{};  // columns that are categorical even if they look numeric
  bool kinds_known = false;                // a feature without listed categories is numeric
  bool more_categories = false;            // categories that `features` lacks become new features
  std::string merges{};                    // data.merge_classes, in place of `classes`
  std::size_t known_features = 0;          // feature columns in an earlier file; 0: unknown
  TableForm form{};                        // an earlier file's layout, used unless names match the columns
  bool may_lack_features = false;          // a listed column that the header lacks is read as missing
  bool is_test = false;                    // test file: the client column, or values in it, may be absent
  bool is_part = false;           // one of several files: others may add classes, or fill empty columns
  std::vector<bool> undecided{};  // per feature: no value seen yet, so `kinds_known` does not apply
  std::string offsets{};          // data.offsets
  std::string label_hint{};       // appended to the error message if the label column is missing
};

// The position of a feature whose column the file lacks.
inline constexpr std::size_t kAbsentColumn = static_cast<std::size_t>(-1);

// The positions of the features, the label and the client within a table's rows.
struct CsvPlan {
  std::vector<std::size_t> features;
  std::vector<std::vector<std::string>> categories;  // the listed categories of each feature
  std::vector<bool> categorical;                     // per feature: has categories, listed or not
  std::optional<std::size_t> label;
  std::optional<std::size_t> client;
  std::vector<std::string> names;    // feature names; empty if the file has no header
  bool label_found_by_name = false;  // the label was found by its name, and is not the last column
  std::int64_t spare = 0;            // number of columns that are neither used nor dropped
};

// Locates the `wanted` columns in a table. `first` is its first row, a header if `named`. `blank` marks empty
// columns, as trailing separators make them. `file` is for messages. Throws ConfigError for a column that the
// file lacks, and FileError if no feature column is left.
CsvPlan plan_columns(std::string_view file, const std::vector<std::string>& first,
                     const std::vector<bool>& blank, bool named, const CsvColumns& wanted);

TableForm form_of_plan(const CsvPlan& plan, const std::vector<bool>& blank, bool named);

}  // namespace gossamer
