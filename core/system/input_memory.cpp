#include "core/system/input_memory.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <limits>

#include "core/error.h"
#include "core/progress.h"
#include "core/system/heap.h"
#include "core/system/memory.h"

namespace gossamer {
namespace {

struct HeldMemory {
  std::uint64_t mapped = 0, anonymous = 0, data = 0;
};

// Returns the memory that this process holds. File pages do not count as resident, since the system can drop
// them. Nor does free memory that the allocator keeps.
HeldMemory held_memory() {
  std::uint64_t mapped = 0, resident = 0, of_files = 0, unused = 0, data = 0;
  std::ifstream("/proc/self/statm") >> mapped >> resident >> of_files >> unused >> unused >> data;
  const std::uint64_t kept = heap_use().kept;
  const auto bytes = [&](std::uint64_t pages) {
    const std::uint64_t all = pages * static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE));
    return all - std::min(all, kept);
  };
  return {bytes(mapped), bytes(resident - std::min(resident, of_files)), bytes(data)};
}

MemoryRoom room_under_limit(std::uint64_t limit, std::uint64_t held, std::string_view source) {
  return {limit - std::min(limit, held), limit, source};
}

std::uint64_t soft_limit(int resource) {
  rlimit limit{};
  return getrlimit(resource, &limit) == 0 ? limit.rlim_cur : std::numeric_limits<std::uint64_t>::max();
}

std::string size_text(std::uint64_t bytes) { return readable_bytes(static_cast<double>(bytes)); }

}  // namespace

std::string MemoryRoom::text() const {
  return size_text(free) + " are free of the " + size_text(limit) + " of " + std::string(source);
}

MemoryRoom memory_room() {
  const HeldMemory held = held_memory();
  const std::uint64_t usable = usable_memory();
  const auto machine = static_cast<std::uint64_t>(sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE));
  return std::min(
      {room_under_limit(usable, held.anonymous, usable < machine ? "the control group" : "the machine"),
       room_under_limit(soft_limit(RLIMIT_AS), held.mapped, "ulimit -v"),
       room_under_limit(soft_limit(RLIMIT_DATA), held.data, "ulimit -d")},
      [](const MemoryRoom& a, const MemoryRoom& b) { return a.free < b.free; });
}

std::optional<std::string> memory_shortage(std::uint64_t bytes) {
  constexpr std::uint64_t kUnchecked = std::uint64_t{1} << 22U;
  if (bytes <= kUnchecked) return std::nullopt;
  const MemoryRoom room = memory_room();
  if (bytes <= room.free) return std::nullopt;
  return "needs " + size_text(bytes) + " of memory; " + room.text();
}

void require_memory(std::string_view what, std::uint64_t bytes, std::string_view remedy) {
  if (const auto shortage = memory_shortage(bytes))
    throw FileError(std::string(what) + ": " + *shortage + (remedy.empty() ? "" : "; ") +
                    std::string(remedy));
}

void throw_file_exceeds_memory(std::string_view file) {
  std::error_code no_file;
  const std::uint64_t size = std::filesystem::file_size(file, no_file);
  throw FileError(std::string(file) + ": the memory ran out while " +
                  (no_file ? "it was" : "its " + size_text(size) + " were") + " read; " +
                  memory_room().text());
}

}  // namespace gossamer
