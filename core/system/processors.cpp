#include "core/system/processors.h"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cmath>
#include <fstream>

#include "core/system/control_groups.h"

namespace gossamer {
namespace {

// Returns a control group's CPU quota divided by its period, from one file or two; infinite if unlimited.
double read_cpu_quota(const std::filesystem::path& file, const std::filesystem::path& of_period = {}) {
  std::ifstream in(file);
  double quota = 0, period = 0;
  if (!(in >> quota) || quota <= 0) return INFINITY;  // "max" or -1: no limit
  std::ifstream other(of_period);
  if (!((of_period.empty() ? in : other) >> period) || period <= 0) return INFINITY;
  return quota / period;
}

}  // namespace

std::vector<std::uint64_t> usable_processors() {
  static_assert(sizeof(cpu_set_t) % sizeof(std::uint64_t) == 0);
  // The kernel refuses a mask that is shorter than its own.
  for (std::size_t bytes = sizeof(cpu_set_t);; bytes *= 2) {
    std::vector<std::uint64_t> mask(bytes / sizeof(std::uint64_t));
    if (sched_getaffinity(0, bytes, reinterpret_cast<cpu_set_t*>(mask.data())) == 0) return mask;
    if (errno == EINVAL && bytes < (std::size_t{1} << 20U)) continue;
    // A sandbox may hide the affinity. Then assume all online CPUs.
    std::ranges::fill(mask, 0);
    const auto online = static_cast<std::size_t>(std::max(1L, sysconf(_SC_NPROCESSORS_ONLN)));
    for (std::size_t i = 0; i < std::min(online, 64 * mask.size()); ++i)
      mask[i / 64] |= std::uint64_t{1} << i % 64;
    return mask;
  }
}

int count_processors(const std::vector<std::uint64_t>& processors) noexcept {
  int count = 0;
  for (const std::uint64_t word : processors) count += std::popcount(word);
  return std::max(1, count);
}

std::optional<int> processor_quota() { return processor_quota(kControlGroups, own_control_groups()); }

int usable_threads() {
  const int processors = count_processors(usable_processors());
  return std::min(processors, processor_quota().value_or(processors));
}

std::optional<int> processor_quota(const std::filesystem::path& groups, std::string_view membership) {
  double least = INFINITY;
  for (const auto& [folder, unified] : control_groups(groups, membership, "cpu")) {
    least =
        std::min(least, unified ? read_cpu_quota(folder / "cpu.max")
                                : read_cpu_quota(folder / "cpu.cfs_quota_us", folder / "cpu.cfs_period_us"));
  }
  if (!std::isfinite(least)) return std::nullopt;
  return static_cast<int>(std::ceil(std::clamp(least, 1.0, 1e6)));
}

}  // namespace gossamer
