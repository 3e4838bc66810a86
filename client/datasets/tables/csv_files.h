#pragma once

#include <filesystem>
#include <memory>
#include <vector>

#include "client/datasets/dataset.h"
#include "core/options.h"

namespace gossamer {

// Tables at data.path: a file, or a folder with data.csv, or one with a file for each client. A file named
// test, with any ending, beside other files than data.csv has the test examples.
struct CsvFiles {
  std::vector<std::filesystem::path> train;         // in the order of their names; empty: there are none
  std::filesystem::path test;                       // empty: there is none
  std::vector<std::filesystem::path> beside_csv{};  // tables that are passed over for their ending
  std::vector<std::filesystem::path> no_tables{};   // files that are neither tables nor plainly notes
};
// In a folder with .csv files, only these count.
CsvFiles find_csv_files(const std::filesystem::path& place);
// The same with tables of all endings, as data.split = site reads a folder.
CsvFiles find_tables(const std::filesystem::path& place);
// Either of them, by data.split, at data.path and without the file of data.test_path.
CsvFiles chosen_tables(const Options& options);
// For a client with data.own: throws FileError if it has only test rows, and warns of a folder of sites.
void check_own_tables(const Options& options);
// Judges a file by its first lines.
bool looks_like_table(const std::filesystem::path& file);

// The rows of a table with the columns of `shape`, which is that of the training data; no label is needed.
// Throws FileError, and ConfigError if a column is missing.
std::shared_ptr<const ExampleSet> read_unlabelled_csv(const Options& options, const ExampleShape& shape,
                                                      const std::filesystem::path& file);

}  // namespace gossamer
