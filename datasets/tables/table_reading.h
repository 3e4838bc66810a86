#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "datasets/labelled_data.h"
#include "datasets/tables/csv.h"

namespace gossamer {

// Reads these files as one table, with the classes and categories of all. Each of several files is one
// client, named after it, unless it has a client column. Logs doubtful and skipped content. Throws FileError,
// and ConfigError for a column that a file lacks.
CsvTable read_tables(const std::vector<std::filesystem::path>& files, const CsvColumns& columns);

// Returns the site's name for a file or folder: its name without the extension, unless that is a number.
std::string site_name(const std::filesystem::path& place);

// Returns the settings that find the columns of `first`, which was read with `columns`, in a further file.
CsvColumns columns_for_further_file(const CsvTable& first, CsvColumns columns);

// Converts a table into examples, with categories one-hot encoded.
LabelledExamples examples_of_table(CsvTable table, std::int64_t classes);

}  // namespace gossamer
