#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "comms/collectives/link.h"
#include "comms/collectives/segment_queue.h"

namespace gossamer {

// One end of a queue of segments between two processes of one user and host. Its memory has no path, so it
// ends with them, however they end. The reader creates it.
class SharedLane {
 public:
  struct Offer {
    std::uint64_t place = 0;  // the reader's process id in the upper half, and its descriptor
    std::uint64_t key = 0;
  };
  // Both return null if the system does not allow it. An offer may be anything.
  static std::unique_ptr<SharedLane> create(const LinkSettings& settings);
  static std::unique_ptr<SharedLane> open(Offer offer, const LinkSettings& settings);
  ~SharedLane();
  SharedLane(const SharedLane&) = delete;
  SharedLane& operator=(const SharedLane&) = delete;

  Offer offer() const noexcept;
  // As those of SegmentWriter and SegmentReader. The writer states the size of front(), so check it.
  bool push(std::span<const std::byte> segment) noexcept { return writer_.push(segment); }
  std::span<const std::byte> front() noexcept { return reader_.front(); }
  void pop() noexcept { reader_.pop(); }

  // After a push or a pop. Returns whether the other end sleeps, and must be woken.
  bool count_move() noexcept;
  std::uint64_t moves_of_other() const noexcept { return other_.moves; }
  // An end that sets this, and then finds no new move, is woken by the next.
  void set_sleeping(bool sleeps) noexcept { own_.sleeps = sleeps ? 1 : 0; }

 private:
  struct alignas(64) End {
    std::atomic<std::uint64_t> moves, sleeps;
  };
  static std::size_t bytes_for(const LinkSettings& settings) noexcept;
  SharedLane(std::byte* memory, const LinkSettings& settings, int fd, std::uint64_t key) noexcept;

  std::span<std::byte> memory_;
  int fd_;  // the reader's, or -1
  std::uint64_t key_;
  End &own_, &other_;
  SegmentWriter writer_;
  SegmentReader reader_;
};

}  // namespace gossamer
