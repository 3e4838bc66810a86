#pragma once

#include <string_view>

#include "client/datasets/csv.h"

namespace gossamer {

// Fills table.form.spellings. `typed`: the text from which the table was parsed, before its letters and
// blanks were made plain.
void note_spellings(std::string_view typed, CsvTable& table);

}  // namespace gossamer
