#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "datasets/pictures/picture_folders.h"

namespace gossamer {

struct TableLabels {
  std::filesystem::path table;
  std::vector<ClassFolder> classes;  // pictures per class; the class folders need not exist
};

// Labels the `pictures` of a folder without class folders from a table in or beside `folder`, which has one
// column with all their names and one with classes of `train`. Not set if there is no such table. Throws
// FileError if the column of classes is ambiguous.
std::optional<TableLabels> labels_from_table(const std::filesystem::path& folder,
                                             const std::vector<std::string>& pictures,
                                             const std::vector<ClassFolder>& train);

}  // namespace gossamer
