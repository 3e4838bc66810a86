#pragma once

#include <vector>

#include "datasets/tables/table_text.h"

namespace gossamer {

// Returns whether a header has one numeric name, or several that are not consecutive as years or pixels are.
bool has_odd_numbers(const TableText& text, const std::vector<std::string_view>& names);

// Returns whether a row repeats the header, as in concatenated files. An all-numeric row never counts.
bool repeats_header(const TableText& text, const std::vector<std::string>& header,
                    const std::vector<std::string_view>& row);

// Returns per column whether it is empty in all rows, as trailing separators make it.
std::vector<bool> blank_columns(TableText rows);

}  // namespace gossamer
