#pragma once

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "datasets/files/zip_file.h"

namespace gossamer {

// The content of NAME.npy.
struct ArrayFile {
  std::string file;  // name for error messages
  std::vector<std::uint8_t> bytes;
};

// Finds NumPy arrays by lower-case name: in a folder of NAME.npy or NAME.npy.gz, or in a numpy.savez archive,
// given directly or as a folder's only archive. MedMNIST's train_images and train_labels are found as x_train
// and y_train, and so for each part. Methods throw FileError for unreadable files.
class ArrayFiles {
 public:
  // With `reads_whole`, path_of() finds no file, so that no array is read on demand.
  explicit ArrayFiles(std::filesystem::path place, bool reads_whole = false);

  bool has(const std::string& name) const;
  // Returns the arrays other than `used`, sorted, by their stored names.
  std::vector<std::string> names_except(const std::vector<std::string>& used) const;
  // Returns the archives of a folder that has several, and no other arrays.
  std::vector<std::filesystem::path> archives() const;
  // Returns the file that find() would read; empty if the array is in an archive.
  std::filesystem::path path_of(const std::vector<std::string>& names) const;
  // Reads the array with the first of these names that exists; not set if none does.
  std::optional<ArrayFile> find(const std::vector<std::string>& names);
  // Reads an array like find(), but throws FileError if none of the names exists.
  ArrayFile get(const std::vector<std::string>& names);

 private:
  void add(const std::filesystem::path& file);
  std::string stored_name(const std::string& name) const;

  std::filesystem::path place_;
  bool reads_whole_;
  std::set<std::string> names_;
  std::map<std::string, std::filesystem::path> files_;
  std::vector<std::filesystem::path> archives_;
  std::ifstream in_;
  std::vector<ZipMember> members_;
};

}  // namespace gossamer
