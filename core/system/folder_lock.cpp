#include "core/system/folder_lock.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstring>
#include <thread>

#include "core/error.h"
#include "core/logging.h"

namespace gossamer {

// Uses a POSIX record lock: NFS passes it to its server, and child processes do not inherit it.
std::shared_ptr<const Descriptor> lock_folder(const std::filesystem::path& folder,
                                              std::chrono::milliseconds patience) {
  const std::filesystem::path path = folder / kLockFile;
  auto file = std::make_shared<Descriptor>(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0666));
  if (file->get() < 0) throw RunError("cannot write " + path.string() + ": " + std::strerror(errno));
  const auto deadline = std::chrono::steady_clock::now() + patience;
  struct flock whole {};
  whole.l_type = F_WRLCK;
  while (::fcntl(file->get(), F_SETLK, &whole) != 0) {
    if (errno != EACCES && errno != EAGAIN && errno != EINTR) {
      log_warning("cannot lock " + folder.string() + ": " + std::strerror(errno) +
                  "; make sure that no other run uses this folder");
      break;
    }
    if (std::chrono::steady_clock::now() >= deadline) return nullptr;
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return file;
}

bool guards_folder(const Descriptor& lock, const std::filesystem::path& folder) {
  struct stat open {
  }, named{};
  return ::fstat(lock.get(), &open) == 0 && ::stat((folder / kLockFile).c_str(), &named) == 0 &&
         open.st_dev == named.st_dev && open.st_ino == named.st_ino;
}

}  // namespace gossamer
