#include "comms/collectives/shared_lane.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <random>
#include <string>

namespace gossamer {
namespace {

// Seals that fix the memory's size: if one process shrank it, the other would die of SIGBUS.
constexpr int kLaneSeals = F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL;

std::string lane_name(std::uint64_t nonce) { return "gossamer-" + std::to_string(nonce); }

std::byte* map_lane(int fd, std::size_t bytes) {
  void* const memory = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  return memory == MAP_FAILED ? nullptr : static_cast<std::byte*>(memory);
}

// Opens the memory that a peer offers. The offer is untrusted, so returns -1 unless the file is that lane's.
int open_offered_memory(MemoryOffer offer, std::size_t bytes) {
  const std::string theirs =
      "/proc/" + std::to_string(offer.process) + "/fd/" + std::to_string(offer.descriptor);
  const int found = ::open(theirs.c_str(), O_PATH | O_CLOEXEC);
  if (found < 0) return -1;
  const std::string own = "/proc/self/fd/" + std::to_string(found);
  std::error_code ignored;
  struct stat file {};
  const bool is_lane =
      std::filesystem::read_symlink(own, ignored) == "/memfd:" + lane_name(offer.nonce) + " (deleted)" &&
      fstat(found, &file) == 0 && file.st_uid == geteuid() && file.st_size == static_cast<off_t>(bytes);
  const int fd = is_lane ? ::open(own.c_str(), O_RDWR | O_CLOEXEC) : -1;
  ::close(found);
  return fd;
}

}  // namespace

std::unique_ptr<SharedLane> SharedLane::create(const LinkSettings& settings) {
  std::random_device entropy;
  const std::uint64_t nonce = std::uint64_t{entropy()} << 32U | entropy();
  const int fd = memfd_create(lane_name(nonce).c_str(), MFD_CLOEXEC | MFD_ALLOW_SEALING);
  if (fd < 0) return nullptr;
  const std::size_t bytes = mapping_bytes(settings);
  const bool is_ready = fchmod(fd, 0600) == 0 && ftruncate(fd, static_cast<off_t>(bytes)) == 0 &&
                        fcntl(fd, F_ADD_SEALS, kLaneSeals) == 0;
  if (std::byte* const memory = is_ready ? map_lane(fd, bytes) : nullptr)
    return std::unique_ptr<SharedLane>(new SharedLane(memory, settings, fd, nonce));
  ::close(fd);
  return nullptr;
}

std::unique_ptr<SharedLane> SharedLane::open(MemoryOffer offer, const LinkSettings& settings) {
  const int fd = open_offered_memory(offer, mapping_bytes(settings));
  if (fd < 0) return nullptr;
  std::byte* const memory = map_lane(fd, mapping_bytes(settings));
  ::close(fd);
  return std::unique_ptr<SharedLane>(memory == nullptr ? nullptr
                                                       : new SharedLane(memory, settings, -1, offer.nonce));
}

std::size_t SharedLane::mapping_bytes(const LinkSettings& settings) noexcept {
  return 2 * sizeof(End) + SegmentQueue::memory_for(settings.segment_bytes, settings.segments);
}

SharedLane::SharedLane(std::byte* memory, const LinkSettings& settings, int fd, std::uint64_t nonce) noexcept
    : memory_(memory, mapping_bytes(settings)),
      fd_(fd),
      nonce_(nonce),
      own_(reinterpret_cast<End*>(memory)[fd < 0 ? 1 : 0]),
      other_(reinterpret_cast<End*>(memory)[fd < 0 ? 0 : 1]),
      writer_(memory + 2 * sizeof(End), settings.segment_bytes, settings.segments),
      reader_(memory + 2 * sizeof(End), settings.segment_bytes, settings.segments) {}

SharedLane::~SharedLane() {
  munmap(memory_.data(), memory_.size());
  if (fd_ >= 0) ::close(fd_);
}

MemoryOffer SharedLane::offer() const noexcept {
  return {static_cast<std::uint32_t>(getpid()), static_cast<std::uint32_t>(fd_), nonce_};
}

bool SharedLane::count_move() noexcept {
  ++own_.moves;
  return other_.sleeps.exchange(0) != 0;
}

}  // namespace gossamer
