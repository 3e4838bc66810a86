#pragma once

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/datasets/files/zip_file.h"

namespace gossamer {

// The content of NAME.npy.
struct ArrayFile {
  std::string file;  // for messages
  std::vector<std::uint8_t> bytes;
};

// Arrays by their names, in lower case: in a folder with NAME.npy or NAME.npy.gz, or in an archive of
// numpy.savez, which may be the only one of its folder. All throw FileError for files that cannot be read.
class ArrayFiles {
 public:
  explicit ArrayFiles(std::filesystem::path place);

  bool has(const std::string& name) const;
  // All of them, sorted.
  std::vector<std::string> names() const;
  // The file that find() would read; empty in an archive.
  std::filesystem::path path_of(const std::vector<std::string>& names) const;
  // The first of these names that is there.
  std::optional<ArrayFile> find(const std::vector<std::string>& names);
  // Throws FileError if none is.
  ArrayFile get(const std::vector<std::string>& names);

 private:
  void add(const std::filesystem::path& file);

  std::filesystem::path place_;
  std::map<std::string, std::filesystem::path> files_;
  std::vector<std::filesystem::path> archives_;
  std::ifstream in_;
  std::vector<ZipMember> members_;
};

}  // namespace gossamer
