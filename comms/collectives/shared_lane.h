#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "comms/collectives/link.h"
#include "comms/collectives/segment_header.h"
#include "comms/collectives/segment_queue.h"

namespace gossamer {

// One end of a queue of segments between two processes of one user and host. Its memory has no path, so it
// ends with them, however they end. The reader creates it.
class SharedLane {
 public:
  // Create a lane, or open a peer's untrusted offer of one. Both return null if the system does not allow it.
  static std::unique_ptr<SharedLane> create(const LinkSettings& settings);
  static std::unique_ptr<SharedLane> open(MemoryOffer offer, const LinkSettings& settings);
  ~SharedLane();
  SharedLane(const SharedLane&) = delete;
  SharedLane& operator=(const SharedLane&) = delete;

  MemoryOffer offer() const noexcept;
  // These forward to SegmentWriter and SegmentReader. Validate front()'s size, which the other process sets.
  bool push(std::span<const std::byte> segment) noexcept { return writer_.push(segment); }
  std::span<const std::byte> front() noexcept { return reader_.front(); }
  void pop() noexcept { reader_.pop(); }

  // Counts a push or a pop. Returns whether the other end sleeps, and must be woken.
  bool count_move() noexcept;
  std::uint64_t moves_of_other() const noexcept { return other_.moves; }
  // Announces that this end sleeps. If it then finds no new push or pop, the other end's next one wakes it.
  void set_sleeping(bool sleeps) noexcept { own_.sleeps = sleeps ? 1 : 0; }

 private:
  struct alignas(64) End {
    std::atomic<std::uint64_t> moves, sleeps;
  };
  static std::size_t mapping_bytes(const LinkSettings& settings) noexcept;
  SharedLane(std::byte* memory, const LinkSettings& settings, int fd, std::uint64_t nonce) noexcept;

  std::span<std::byte> memory_;
  int fd_;  // the memory's descriptor at the reader; -1 at the writer
  std::uint64_t nonce_;
  End &own_, &other_;
  SegmentWriter writer_;
  SegmentReader reader_;
};

}  // namespace gossamer
