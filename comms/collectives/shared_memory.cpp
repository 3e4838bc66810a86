#include "comms/collectives/shared_memory.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <random>
#include <utility>

namespace gossamer {
namespace {

std::string name_of_memory(std::uint64_t key) { return "/gossamer-" + std::to_string(key); }

std::byte* map_shared(int fd, std::size_t bytes) {
  void* const data = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  return data == MAP_FAILED ? nullptr : static_cast<std::byte*>(data);
}

// Allocates the file's pages now: a file that is only extended would find out later that there is no room.
bool allocate_file_pages(int fd, std::size_t bytes) {
  int error = EINTR;
  while (error == EINTR) error = posix_fallocate(fd, 0, static_cast<off_t>(bytes));
  return error == 0;
}

}  // namespace

std::optional<SharedMemory> SharedMemory::create(std::size_t bytes) {
  std::random_device entropy;
  const std::uint64_t key = std::uint64_t{entropy()} << 32U | entropy() | 1U;
  const std::string name = name_of_memory(key);
  const int fd = shm_open(name.c_str(), O_CREAT | O_EXCL | O_RDWR, 0600);
  if (fd < 0) return std::nullopt;
  std::byte* const data = allocate_file_pages(fd, bytes) ? map_shared(fd, bytes) : nullptr;
  ::close(fd);
  if (data != nullptr) return SharedMemory(key, data, bytes, true);
  shm_unlink(name.c_str());
  return std::nullopt;
}

std::optional<SharedMemory> SharedMemory::open(std::uint64_t key, std::size_t bytes) {
  const int fd = shm_open(name_of_memory(key).c_str(), O_RDWR, 0);
  if (fd < 0) return std::nullopt;
  std::byte* const data = map_shared(fd, bytes);
  ::close(fd);
  if (data == nullptr) return std::nullopt;
  return SharedMemory(key, data, bytes, false);
}

std::size_t SharedMemory::room() noexcept {
  struct statvfs space {};
  if (statvfs("/dev/shm", &space) != 0) return 0;
  return static_cast<std::size_t>(space.f_bavail) * space.f_frsize;
}

SharedMemory::~SharedMemory() {
  hide();
  if (data_ != nullptr) munmap(data_, bytes_);
}

SharedMemory::SharedMemory(SharedMemory&& other) noexcept
    : key_(other.key_),
      data_(std::exchange(other.data_, nullptr)),
      bytes_(other.bytes_),
      named_(std::exchange(other.named_, false)) {}

SharedMemory& SharedMemory::operator=(SharedMemory&& other) noexcept {
  std::swap(key_, other.key_);
  std::swap(data_, other.data_);
  std::swap(bytes_, other.bytes_);
  std::swap(named_, other.named_);
  return *this;
}

void SharedMemory::hide() noexcept {
  if (std::exchange(named_, false)) shm_unlink(name_of_memory(key_).c_str());
}

}  // namespace gossamer
