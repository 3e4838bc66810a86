#include "core/files.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <tuple>
#include <utility>
#include <vector>

#include "core/error.h"
#include "core/system/input_memory.h"

namespace gossamer {
namespace {

std::string reason(int error) { return std::generic_category().message(error); }

[[noreturn]] void cannot_write(const std::filesystem::path& path, int error) {
  throw RunError("cannot write " + path.string() + ": " + reason(error));
}

[[noreturn]] void cannot_read(const std::filesystem::path& path, int error) {
  throw FileError("cannot read " + path.string() + ": " + reason(error));
}

// False with errno set.
bool write_all(int descriptor, std::span<const std::byte> bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(descriptor, bytes.data(), bytes.size());
    if (written < 0) {
      if (errno == EINTR) continue;
      return false;
    }
    bytes = bytes.subspan(static_cast<std::size_t>(written));
  }
  return true;
}

// At an offset; false with errno set.
bool write_all_at(int descriptor, std::uint64_t offset, std::span<const std::byte> bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::pwrite(descriptor, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (written < 0) {
      if (errno == EINTR) continue;
      return false;
    }
    offset += static_cast<std::uint64_t>(written);
    bytes = bytes.subspan(static_cast<std::size_t>(written));
  }
  return true;
}

enum class Read { whole, failed, too_short };

// With errno set where it failed.
Read read_all_at(int descriptor, std::uint64_t offset, std::span<std::byte> bytes) {
  while (!bytes.empty()) {
    const ssize_t got = ::pread(descriptor, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return Read::failed;
    if (got == 0) return Read::too_short;
    offset += static_cast<std::uint64_t>(got);
    bytes = bytes.subspan(static_cast<std::size_t>(got));
  }
  return Read::whole;
}

Descriptor open_to_read(const std::filesystem::path& path, struct stat& status) {
  Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0) cannot_read(path, errno);
  if (::fstat(file.get(), &status) != 0) cannot_read(path, errno);
  if (S_ISDIR(status.st_mode)) cannot_read(path, EISDIR);
  return file;
}

// The links in /proc stand for files that are open, not for names.
bool is_open_descriptor(const std::filesystem::path& link) {
  struct statfs system {};
  return ::statfs((link.has_parent_path() ? link.parent_path() : ".").c_str(), &system) == 0 &&
         system.f_type == PROC_SUPER_MAGIC;
}

// The end of a chain of links, which need not exist. A loop ends at one of its links.
std::filesystem::path link_target(std::filesystem::path path) {
  constexpr int kMostLinks = 40;
  for (int links = 0; links < kMostLinks; ++links) {
    std::error_code no_link;
    const std::filesystem::path next = std::filesystem::read_symlink(path, no_link);
    if (no_link || is_open_descriptor(path)) break;
    path = path.parent_path() / next;
  }
  return path;
}

}  // namespace

bool Descriptor::close() noexcept {
  const int value = std::exchange(value_, -1);
  return value < 0 || ::close(value) == 0;
}

std::string read_text(const std::filesystem::path& path, std::size_t limit) {
  struct stat status {};
  const Descriptor file = open_to_read(path, status);
  // A regular file is read in one piece, with a byte to spare that shows its end; a pipe or a device says no
  // size and is read piece by piece.
  const auto expected = static_cast<std::size_t>(status.st_size);
  if (expected <= limit) require_memory(path.string(), expected);
  std::string content;
  std::size_t size = 0;
  while (true) {
    if (std::max(size, expected) > limit) {
      throw FileError("cannot read " + path.string() + ": it is longer than " + std::to_string(limit) +
                      " bytes");
    }
    const std::size_t room = expected >= size ? expected - size + 1 : 65536;
    content.resize(size + std::min(room, limit - size + 1));
    const ssize_t got = ::read(file.get(), content.data() + size, content.size() - size);
    if (got < 0 && errno != EINTR) cannot_read(path, errno);
    if (got == 0) break;
    size += static_cast<std::size_t>(std::max<ssize_t>(got, 0));
  }
  content.resize(size);
  return content;
}

InputFile::InputFile(std::filesystem::path path) : path_(std::move(path)) {
  struct stat status {};
  file_ = open_to_read(path_, status);
  size_ = static_cast<std::uint64_t>(status.st_size);
}

void InputFile::read(std::uint64_t offset, std::span<std::byte> bytes) const {
  const Read done = read_all_at(file_.get(), offset, bytes);
  if (done == Read::failed) cannot_read(path_, errno);
  if (done == Read::too_short) throw FileError("cannot read " + path_.string() + ": it has become shorter");
}

std::filesystem::path temporary_path(const std::filesystem::path& path) { return path.string() + ".tmp"; }

void restrict_to_owner(const std::filesystem::path& file) {
  if (std::error_code ignored; std::filesystem::is_regular_file(file, ignored)) ::chmod(file.c_str(), 0600);
}

AtomicFile::AtomicFile(std::filesystem::path path, Readers readers) : path_(std::move(path)) {
  struct stat old {};
  const std::filesystem::path target = link_target(path_);
  const bool exists = ::lstat(target.c_str(), &old) == 0;
  if (exists && !S_ISREG(old.st_mode)) {
    file_ = Descriptor(::open(path_.c_str(), O_WRONLY | O_APPEND | O_NOCTTY | O_CLOEXEC));
    if (file_.get() < 0) cannot_write(path_, errno);
    return;
  }
  path_ = target;
  const mode_t mode = readers == Readers::owner ? 0600U : exists ? old.st_mode & 0777U : 0666U;
  file_ = Descriptor(
      ::open(temporary_path(path_).c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, mode));
  if (file_.get() < 0) cannot_write(path_, errno);
  is_temporary_ = true;
  if (readers == Readers::owner) ::fchmod(file_.get(), mode);  // a killed process may have left the file
  if (!exists) return;
  // Only root may give a file away, and some file systems have no modes.
  std::ignore = ::fchown(file_.get(), old.st_uid, old.st_gid) == 0 ||
                ::fchown(file_.get(), static_cast<uid_t>(-1), old.st_gid) == 0;
  ::fchmod(file_.get(), mode);
}

AtomicFile::~AtomicFile() {
  if (is_temporary_) ::unlink(temporary_path(path_).c_str());
}

void AtomicFile::append(std::span<const std::byte> bytes) {
  if (!write_all(file_.get(), bytes)) cannot_write(path_, errno);
}

void AtomicFile::overwrite(std::uint64_t offset, std::span<const std::byte> bytes) {
  if (!write_all_at(file_.get(), offset, bytes)) cannot_write(path_, errno);
}

void AtomicFile::commit() {
  if (!is_temporary_) {
    if (!file_.close()) cannot_write(path_, errno);
    return;
  }
  if (::fsync(file_.get()) != 0 || !file_.close() ||
      ::rename(temporary_path(path_).c_str(), path_.c_str()) != 0)
    cannot_write(path_, errno);
  is_temporary_ = false;
  if (!sync_folder(path_.parent_path())) cannot_write(path_, errno);
}

void write_atomically(const std::filesystem::path& path, std::string_view text, Readers readers) {
  AtomicFile file(path, readers);
  file.append(std::as_bytes(std::span(text)));
  file.commit();
}

ScratchFile::ScratchFile(std::filesystem::path path) : path_(std::move(path)) {
  ::unlink(path_.c_str());  // of a process that was killed in the middle of the next two lines
  file_ = Descriptor(::open(path_.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (file_.get() < 0 || ::unlink(path_.c_str()) != 0) cannot_write(path_, errno);
}

void ScratchFile::write(std::uint64_t offset, std::span<const std::byte> bytes) {
  if (!write_all_at(file_.get(), offset, bytes)) cannot_write(path_, errno);
}

void ScratchFile::read(std::uint64_t offset, std::span<std::byte> bytes) const {
  const Read done = read_all_at(file_.get(), offset, bytes);
  if (done == Read::whole) return;
  throw RunError("cannot read " + path_.string() + ": " +
                 (done == Read::failed ? reason(errno) : "it has become shorter"));
}

// Some file systems refuse to sync a folder (EINVAL); they have nothing better to offer.
bool sync_folder(const std::filesystem::path& folder) {
  const Descriptor opened(::open(folder.empty() ? "." : folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return opened.get() >= 0 && (::fsync(opened.get()) == 0 || errno == EINVAL);
}

void make_folder(const std::filesystem::path& path) {
  std::error_code error;
  std::vector<std::filesystem::path> grown;
  for (std::filesystem::path made = path; !made.empty() && !std::filesystem::exists(made, error);
       made = made.parent_path())
    grown.push_back(made.parent_path());
  std::filesystem::create_directories(path, error);
  if (!error && !std::filesystem::is_directory(path))
    error = std::make_error_code(std::errc::not_a_directory);
  if (error) throw RunError("cannot make the folder " + path.string() + ": " + error.message());
  // Who may write into a folder may not always read it, which this takes.
  for (const std::filesystem::path& folder : grown) static_cast<void>(sync_folder(folder));
}

AppendFile::AppendFile(std::filesystem::path path, Start start) : path_(std::move(path)) {
  const int start_flag = start == Start::empty ? O_TRUNC : 0;
  file_ = Descriptor(::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | start_flag, 0666));
  if (file_.get() < 0) cannot_write(path_, errno);
}

void AppendFile::append(std::string_view text) {
  is_synced_ = false;
  if (!write_all(file_.get(), std::as_bytes(std::span(text)))) cannot_write(path_, errno);
  // The disk begins with long entries while the process goes on, so that sync() finds little left.
  constexpr std::uint64_t kMostUnstarted = std::uint64_t{16} << 20U;
  unstarted_ += text.size();
  if (unstarted_ < kMostUnstarted) return;
  ::sync_file_range(file_.get(), 0, 0, SYNC_FILE_RANGE_WRITE);
  unstarted_ = 0;
}

void AppendFile::sync() {
  if (is_synced_) return;
  // EINVAL: a file without a disk behind it, such as /dev/null.
  if (::fdatasync(file_.get()) != 0 && errno != EINVAL) cannot_write(path_, errno);
  // An editor, rsync or a restore puts a new file in its place, which lacks all that is appended since.
  struct stat open {}, named {};
  if (::fstat(file_.get(), &open) == 0 && ::stat(path_.c_str(), &named) == 0 && open.st_ino != named.st_ino)
    throw RunError(path_.string() + ": was replaced while this process wrote it; start the process again");
  if (!is_named_ && !sync_folder(path_.parent_path())) cannot_write(path_, errno);
  is_named_ = is_synced_ = true;
}

}  // namespace gossamer
