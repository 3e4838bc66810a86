#pragma once

#include <vector>

#include "client/datasets/tables/table_text.h"

namespace gossamer {

// Whether a header has numbers among its names that do not count on, as years or pixels do.
bool has_odd_numbers(const TableText& text, const std::vector<std::string_view>& names);

// Whether a row is the header again, as in files that were joined. One of numbers alone may be an example.
bool repeats_header(const TableText& text, const std::vector<std::string>& header,
                    const std::vector<std::string_view>& row);

// Columns without anything in any row, as separators at the ends of lines make them.
std::vector<bool> blank_columns(TableText rows);

}  // namespace gossamer
