#pragma once

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <string>

#include "tests/fuzz/require.h"

namespace gossamer {

// A folder that is deleted at the end of the process. In memory if possible: fsync on a disk is slow.
inline std::filesystem::path fuzz_folder() {
  struct Folder {
    Folder() { require(mkdtemp(path.data()) != nullptr); }
    ~Folder() { std::filesystem::remove_all(path); }
    Folder(const Folder&) = delete;
    Folder& operator=(const Folder&) = delete;

    std::string path = (access("/dev/shm", W_OK) == 0 ? "/dev/shm" : std::filesystem::temp_directory_path()) /
                       "gossamer_fuzz_XXXXXX";
  };
  static const Folder folder;
  return folder.path;
}

}  // namespace gossamer
