#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "client/datasets/tables/table_text.h"

namespace gossamer {

// Whether a first row of words, given as `first`, is an example like those below it, and no line of names.
// `rows` begin with it.
bool is_example(TableText rows, const std::vector<std::string_view>& first);

struct ColumnKind {
  bool is_categorical = false;  // words outnumber numbers
  // A number with signs, such as a date, a price or a share in percent, if the column has no plain ones.
  std::string with_signs{};
};
// The kind of each of these columns, judged by the first rows that have a value there.
std::vector<ColumnKind> find_kinds(TableText rows, const std::vector<std::size_t>& columns);

}  // namespace gossamer
