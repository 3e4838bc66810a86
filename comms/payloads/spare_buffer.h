#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <mutex>
#include <utility>

#include "core/buffers.h"

namespace gossamer {

// Keeps the memory of the last long payload for the next one: getting fresh pages from the system takes as
// long as receiving them. Any thread may return a buffer.
class SpareBuffer : public std::enable_shared_from_this<SpareBuffer> {
 public:
  using Clock = std::chrono::steady_clock;

  // Returns an uninitialised buffer of this length.
  ByteBuffer take(std::size_t size) {
    ByteBuffer buffer;
    {
      const std::lock_guard lock(mutex_);
      if (spare_.capacity() >= size && spare_.capacity() / 2 <= size) buffer = std::exchange(spare_, {});
    }
    buffer.resize(size);
    return buffer;
  }

  // Returns the buffer as shared bytes. It becomes the spare again when their last owner is gone.
  SharedBytes lend(ByteBuffer buffer) {
    const auto lent = std::make_shared<const Lent>(std::move(buffer), shared_from_this());
    return {lent, {lent->buffer.data(), lent->buffer.size()}};
  }

  // Frees the spare buffer if it has been unused for a while.
  void forget_old(Clock::time_point now) {
    constexpr std::chrono::seconds kKept{5};
    const std::lock_guard lock(mutex_);
    if (now - returned_ > kKept) spare_ = ByteBuffer();
  }

 private:
  struct Lent {
    Lent(ByteBuffer bytes, std::shared_ptr<SpareBuffer> to)
        : buffer(std::move(bytes)), owner(std::move(to)) {}
    ~Lent() { owner->give_back(std::move(buffer)); }
    Lent(const Lent&) = delete;
    Lent& operator=(const Lent&) = delete;

    ByteBuffer buffer;
    std::shared_ptr<SpareBuffer> owner;
  };

  void give_back(ByteBuffer buffer) {
    const std::lock_guard lock(mutex_);
    spare_ = std::move(buffer);
    returned_ = Clock::now();
  }

  std::mutex mutex_;
  ByteBuffer spare_;
  Clock::time_point returned_{};
};

}  // namespace gossamer
