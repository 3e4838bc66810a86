#include "core/system/memory.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>

#include "core/metrics/metrics.h"
#include "core/system/control_groups.h"

namespace gossamer {

std::uint64_t usable_memory() {
  const auto pages = static_cast<std::uint64_t>(std::max(1L, sysconf(_SC_PHYS_PAGES)));
  const auto page = static_cast<std::uint64_t>(std::max(1L, sysconf(_SC_PAGESIZE)));
  return usable_memory(pages * page, kControlGroups, own_control_groups());
}

std::uint64_t usable_memory(std::uint64_t machine, const std::filesystem::path& groups,
                            std::string_view membership) {
  std::uint64_t least = machine;
  for (const auto& [folder, unified] : control_groups(groups, membership, "memory")) {
    std::ifstream file(folder / (unified ? "memory.max" : "memory.limit_in_bytes"));
    std::uint64_t bound = 0;
    if (file >> bound && bound > 0) least = std::min(least, bound);  // "max" (no limit) fails to parse
  }
  return least;
}

double peak_rss_mb() {
  // VmHWM belongs to this program; ru_maxrss also remembers the process that started it.
  std::ifstream status("/proc/self/status");
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("VmHWM:")) return std::strtod(line.c_str() + 6, nullptr) * 1024 / 1e6;
  }
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  return static_cast<double>(usage.ru_maxrss) * 1024 / 1e6;
}

std::optional<double> resident_mb() {
  // statm begins with the size of the address space and the resident size, both in pages.
  std::ifstream statm("/proc/self/statm");
  std::int64_t size = 0, resident = 0;
  if (!(statm >> size >> resident)) return std::nullopt;
  return static_cast<double>(resident * ::sysconf(_SC_PAGESIZE)) / 1e6;
}

}  // namespace gossamer
