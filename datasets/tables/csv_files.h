#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "core/options.h"
#include "datasets/dataset.h"

namespace gossamer {

// The tables at data.path: a file, a folder with data.csv, or a folder with one file or folder per client. A
// file named test, with any extension, holds the test examples if it lies beside files other than data.csv.
struct CsvFiles {
  std::vector<std::filesystem::path> train;         // training tables, sorted by name; may be empty
  std::filesystem::path test;                       // test table; empty if there is none
  std::vector<std::filesystem::path> beside_csv{};  // tables that are skipped because they are not .csv
  std::vector<std::filesystem::path> no_tables{};   // files that are neither tables nor obvious notes
  std::vector<std::filesystem::path> site_tests{};  // the test tables in the clients' folders
};
// Returns the test tables of a place that is given for testing: its training tables, if it has no others.
std::vector<std::filesystem::path> test_tables(const CsvFiles& files);
// Returns the one of `files` that is named train, or else all.
std::vector<std::filesystem::path> training_tables(const std::vector<std::filesystem::path>& files);
// Finds the tables at `place`. If a folder has .csv files, other tables are skipped.
CsvFiles find_csv_files(const std::filesystem::path& place);
// Finds the tables at `place` whatever their extensions, as data.split = site needs.
CsvFiles find_tables(const std::filesystem::path& place);
// Returns the tables at data.path, found as data.split says, without the file of data.test_path.
CsvFiles chosen_tables(const Options& options);
// Checks the tables of a client with data.own: throws FileError if it has only test rows, and warns if the
// folder seems to hold several sites.
void check_own_tables(const Options& options);
// Returns the complete lines among a file's first bytes, unpacked; empty if it cannot be read.
std::string read_first_lines(const std::filesystem::path& file);
// Returns whether the first lines of the file look like a table.
bool looks_like_table(const std::filesystem::path& file);

}  // namespace gossamer
