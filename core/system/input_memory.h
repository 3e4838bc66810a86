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
  std::string_view source;  // the limit: "ulimit -v", "ulimit -d", "the control group" or "the machine"

  // Returns a text such as "1.2 GB are free of the 2.0 GB of ulimit -v".
  std::string text() const;
};
MemoryRoom memory_room();

// Returns "needs 3.0 GB of memory; " and MemoryRoom::text() if less than `bytes` is free; otherwise nothing.
std::optional<std::string> memory_shortage(std::uint64_t bytes);

// Throws FileError "WHAT: SHORTAGE; REMEDY" unless `bytes` are free. `what` begins with the file's name. Call
// it before an allocation whose size an input decides: a control group kills the process instead of failing
// the allocation. Costs nothing for a few megabytes.
void require_memory(std::string_view what, std::uint64_t bytes, std::string_view remedy = {});

// Throws FileError with the file, its size and the limit.
[[noreturn]] void throw_file_exceeds_memory(std::string_view file);

// Returns read(); if that runs out of memory, the error names the file.
template <class Read>
auto within_memory(std::string_view file, const Read& read) {
  try {
    return read();
  } catch (const std::bad_alloc&) {
    throw_file_exceeds_memory(file);
  }
}

}  // namespace gossamer
