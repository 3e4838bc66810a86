#pragma once

#include <sys/stat.h>
#include <sys/statvfs.h>

#include <filesystem>

#include "core/error.h"

namespace gossamer {

// Throws FileError if the file is world-readable, unless its mount is read-only, as are the secrets that
// Kubernetes and Docker mount for one container.
inline void check_secret_file(const std::filesystem::path& file) {
  struct stat status {};
  struct statvfs mount {};
  if (::stat(file.c_str(), &status) != 0 || !S_ISREG(status.st_mode) || (status.st_mode & S_IROTH) == 0)
    return;
  if (::statvfs(file.c_str(), &mount) == 0 && (mount.f_flag & ST_RDONLY) != 0) return;
  throw FileError(file.string() + ": everybody may read this secret key; chmod 600 " + file.string());
}

}  // namespace gossamer
