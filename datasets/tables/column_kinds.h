#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "datasets/tables/table_text.h"

namespace gossamer {

// Returns whether `first`, a first row of words, is an example like the rows below it, and not a header.
// `rows` begins with that row.
bool is_example(TableText rows, const std::vector<std::string_view>& first);

struct ColumnKind {
  bool is_categorical = false;  // words outnumber numbers
  // A sample value such as a date, a price or a percentage, if the column has no plain numbers.
  std::string with_signs{};
};
// Returns the kind of each of these columns, judged by the first rows that have a value there.
std::vector<ColumnKind> find_kinds(TableText rows, const std::vector<std::size_t>& columns);

}  // namespace gossamer
