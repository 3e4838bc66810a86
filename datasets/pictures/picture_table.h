#pragma once

#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "datasets/files/numbered_names.h"
#include "datasets/tables/csv_files.h"

// Pictures from a table of their paths, labels and owners.
namespace gossamer {

// The training or the test pictures of a data set.
struct PicturePart {
  std::filesystem::path place;  // their folder or table; empty if there are none
  std::vector<std::string> files;
  NumberedNames classes, owners;
  std::vector<std::uint32_t> places{};  // of each among the rows of the training tables; empty without these
};

struct PictureSet {
  PicturePart train, test;
  std::filesystem::path test_table;  // has the labels of a folder of test pictures
  std::vector<std::filesystem::path> left_out;
  std::vector<std::string> warnings;
  std::string doubt;      // why the folders that are taken for classes may be sites; mostly empty
  std::int64_t rows = 0;  // of the training tables
  // The headings of a table's label column, and of a column that seems to name sites. Empty for folders.
  std::string label, likely_owner;
};

// What the settings say about the files.
struct PictureLayout {
  std::vector<std::string> classes{};
  std::string label{}, owner{};   // columns of a table
  bool has_only_classes = false;  // a folder has no sites, and no table of training pictures
  bool is_test = false;           // a table may lack the column of owners
};

// Returns the tables at `place` if they list pictures that exist; otherwise no table. In a folder, classes'
// folders rank first.
CsvFiles find_picture_tables(const std::filesystem::path& place);

// Returns the picture of each row of a table, which needs no labels. Throws FileError.
std::vector<std::string> pictures_listed_in(const std::filesystem::path& table);

// Reads these tables. Each of several training tables is a site's. Throws FileError and ConfigError.
PictureSet read_picture_tables(const CsvFiles& tables, const PictureLayout& layout);

// Adds the rows of a table to `set`. Column `pictures` has names, whose files `locate` returns. Throws
// FileError and ConfigError, with the name `file`.
void parse_picture_table(const std::string& file, std::string_view text, std::size_t pictures,
                         const PictureLayout& layout,
                         const std::function<std::string(std::string_view)>& locate, PictureSet& set);

}  // namespace gossamer
