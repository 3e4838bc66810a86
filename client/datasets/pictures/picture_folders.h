#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace gossamer {

// The files below a folder, in the order of their paths. Links are followed.
struct PictureList {
  std::vector<std::string> pictures;            // by their content or their ending
  std::vector<std::filesystem::path> left_out;  // other files, and hidden pictures
};
// Throws FileError for a folder that cannot be read.
PictureList list_pictures(const std::filesystem::path& folder);

struct ClassFolder {
  std::filesystem::path folder;
  std::vector<std::string> pictures;  // a path would take four times the memory
};

// A folder per class, directly in the data set's folder or in its folders train and test.
struct PictureFolders {
  std::filesystem::path train_place;
  std::filesystem::path test_place;  // empty if there is none with labels
  std::filesystem::path test_table;  // has its labels; empty if it has a folder per class
  std::vector<ClassFolder> train, test;
  std::vector<std::filesystem::path> left_out;  // all other files
};
// Opens only tables and files with unknown endings, and logs nothing. Throws FileError.
PictureFolders find_picture_folders(const std::filesystem::path& place);

// One warning with their number and one name, if there are some.
void warn_of_left_out(const std::vector<std::filesystem::path>& files);

}  // namespace gossamer
