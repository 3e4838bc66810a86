#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "datasets/preparation/offsets.h"
#include "datasets/tables/csv_columns.h"
#include "datasets/tables/table_text.h"

namespace gossamer {

// A table: every row has `columns` values and a class.
struct CsvTable {
  std::int64_t columns = 0;
  // Names of features, as data.columns lists them (feature_columns.h); empty if they have neither names nor
  // categories.
  std::vector<std::string> names;
  std::vector<float> values;  // row by row; a category as its number, an unknown one as -1
  std::vector<std::int32_t> labels;
  std::int64_t classes = 0;  // the largest label + 1, and at least 2; or as many as CsvColumns says
  std::vector<std::string> class_names;  // found in the file: CsvColumns says nothing of them
  std::vector<std::int32_t> owners;   // of the rows, as numbers in `clients`; empty without a column of them
  std::vector<std::string> clients;   // in the order of their first rows
  bool has_mixed_names = false;       // of columns: words, and numbers that do not count on
  std::string label_column;           // its name, or its number from 1
  bool label_found_by_name = false;   // although another column is the last one
  std::int64_t left_out = 0;          // columns that are no features
  std::int64_t title_lines = 0;       // above the table
  std::int64_t unlabelled = 0;        // rows that are left out
  std::int64_t unknown = 0;           // values that are none of the listed categories
  std::string unknown_example;        // COLUMN=TEXT
  std::vector<std::string> counting;  // columns that count the rows
  std::string doubtful_number;        // such as 1,234: read as 1.234, and perhaps meant as 1234; or empty
  TableForm form{};
  std::vector<std::string> absent{};  // listed columns that the file lacks
  std::vector<bool> blank{};          // per field: empty in all rows
  std::int64_t spare = 0;             // as in CsvPlan
  std::vector<std::uint32_t> places{};  // of each example, among the rows with and without a label
  std::vector<NumberRange> ranges{};    // per feature column
  NumberRange target_range{};
};

// Whether the first of these rows, after skip_title(), has the names of the columns.
bool begins_with_names(const TableText& rows);

// Reads rows of finite numbers and categories (or nothing, with CsvColumns.may_miss), and an integer label of
// at least 0 or the name of a class, in any form that TableText reads. A first line with words in columns of
// numbers has their names; so has one that numbers them from 0, as pandas writes it. A first column without a
// name, beside others that have one, has row numbers. `file` is for messages. Throws FileError.
CsvTable parse_csv(std::string_view file, std::string_view text, const CsvColumns& columns = {});

// For a table whose classes have names that `columns` does not list. Throws FileError.
[[noreturn]] void refuse_class_names(std::string_view file, const CsvTable& table);

}  // namespace gossamer
