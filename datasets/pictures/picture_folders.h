#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace gossamer {

// The files below a folder, in the order of their paths. Links are followed.
struct PictureList {
  std::vector<std::string> pictures;            // recognized by content or extension
  std::vector<std::filesystem::path> left_out;  // other files, and hidden pictures
};
// Lists the files below `folder`. Throws FileError if a folder cannot be read.
PictureList list_pictures(const std::filesystem::path& folder);

struct ClassFolder {
  std::filesystem::path folder;
  std::vector<std::string> pictures;  // strings, since paths would take four times the memory
  std::string site{};                 // empty unless the data set has a folder per site
};

// The layout of a picture data set: one folder per class, at its top or in its folders train and test.
struct PictureFolders {
  std::filesystem::path train_place;
  std::filesystem::path test_place;  // empty if there are no labelled test pictures
  std::filesystem::path test_table;  // table of test labels; empty if test_place has class folders
  std::vector<ClassFolder> train, test;
  std::vector<std::filesystem::path> left_out;  // all other files
};
// Scans a data set. Opens only tables and files with unknown extensions, and logs nothing. Throws FileError.
PictureFolders find_picture_folders(const std::filesystem::path& place);

// Returns the folders of a layout SITE/CLASS/IMAGE, in `place` or its folder train; empty for another one.
// CLASS/SUBFOLDER/IMAGE looks alike, so the names in `classes` decide if there are any.
std::vector<std::filesystem::path> find_picture_sites(const std::filesystem::path& place,
                                                      const std::vector<std::string>& classes);
// Scans such a data set like find_picture_folders(). Each site may have folders train and test.
PictureFolders find_folders_of_sites(const std::filesystem::path& place,
                                     const std::vector<std::filesystem::path>& sites);

// Logs one warning with the number of skipped files and one of their names, if there are any.
void warn_of_skipped_files(const std::vector<std::filesystem::path>& files);

}  // namespace gossamer
