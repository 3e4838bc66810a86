#pragma once

#include <cstdint>
#include <new>
#include <optional>
#include <string>
#include <string_view>

namespace gossamer {

// The memory that this process can still take, under the tightest of its limits.
struct MemoryRoom {
  std::uint64_t free = 0;
  std::uint64_t limit = 0;
  std::string_view source;  // "ulimit -v", "ulimit -d", "the control group" or "the machine"

  // "1.2 GB are free of the 2.0 GB of ulimit -v"
  std::string text() const;
};
MemoryRoom memory_room();

// Returns "needs 3.0 GB of memory; " and that text if so many bytes are not free; otherwise nothing.
std::optional<std::string> memory_shortage(std::uint64_t bytes);

// Call before an allocation whose size an input decides: a control group kills the process instead of failing
// the allocation. Throws FileError "WHAT: SHORTAGE; REMEDY". `what` begins with the file. Costs nothing for a
// few megabytes.
void require_memory(std::string_view what, std::uint64_t bytes, std::string_view remedy = {});

// Throws FileError with the file, its size and the limit.
[[noreturn]] void refuse_for_memory(std::string_view file);

// Returns read(); if that runs out of memory, the error names the file.
template <class Read>
auto within_memory(std::string_view file, const Read& read) {
  try {
    return read();
  } catch (const std::bad_alloc&) {
    refuse_for_memory(file);
  }
}

}  // namespace gossamer
