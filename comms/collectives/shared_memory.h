#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace gossamer {

// Memory that processes of one machine share, in /dev/shm, which is small in containers. It is reserved in
// full, so a lack of room fails at creation rather than by a signal at the first write. Page-aligned and
// initially zero. Each process unmaps it on its own.
class SharedMemory {
 public:
  // Creates a segment with a unique name. Returns nothing if there is no room or no permission.
  static std::optional<SharedMemory> create(std::size_t bytes);
  // Opens a segment that another process has created. Returns nothing if this process cannot see it.
  static std::optional<SharedMemory> open(std::uint64_t key, std::size_t bytes);
  // Returns the free bytes in /dev/shm.
  static std::size_t room() noexcept;

  ~SharedMemory();
  SharedMemory(SharedMemory&& other) noexcept;
  SharedMemory& operator=(SharedMemory&& other) noexcept;

  std::uint64_t key() const noexcept { return key_; }  // never 0
  std::byte* data() const noexcept { return data_; }
  // Unlinks the segment, so that nobody else can open it and it disappears with its last user. The creator's
  // destructor does so too.
  void hide() noexcept;

 private:
  SharedMemory(std::uint64_t key, std::byte* data, std::size_t bytes, bool named) noexcept
      : key_(key), data_(data), bytes_(bytes), named_(named) {}

  std::uint64_t key_;
  std::byte* data_;
  std::size_t bytes_;
  bool named_;  // this process created the name, and has not unlinked it
};

}  // namespace gossamer
