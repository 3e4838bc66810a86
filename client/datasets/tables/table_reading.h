#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "client/datasets/csv.h"
#include "client/datasets/labelled_data.h"

namespace gossamer {

// The tables of these files as one, with the classes and categories of all. Each of several files is one
// client, named after it, unless it has a column of clients. Logs what is doubtful or left out. Throws
// FileError, and ConfigError for a column that a file lacks.
CsvTable read_tables(const std::vector<std::filesystem::path>& files, const CsvColumns& columns);

// The name of the site whose file or folder this is: without its ending, unless that is a number.
std::string site_name(const std::filesystem::path& place);

// The settings that find the columns of `first`, which was read with `columns`, in a further file.
CsvColumns columns_as_in(const CsvTable& first, CsvColumns columns);

// One feature per category.
LabelledExamples examples_of_table(CsvTable table, std::int64_t classes);

}  // namespace gossamer
