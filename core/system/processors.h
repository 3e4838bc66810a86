#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string_view>
#include <vector>

namespace gossamer {

// Returns the CPU affinity mask of this process, as set by its job, container or taskset. The mask has the
// same length for all processes of a machine.
std::vector<std::uint64_t> usable_processors();

// Returns the number of CPUs in an affinity mask; at least 1.
int count_processors(const std::vector<std::uint64_t>& processors) noexcept;

// Returns the control group's CPU quota (docker --cpus, Kubernetes limits), rounded up to whole CPUs; nothing
// if there is no limit.
std::optional<int> processor_quota();
// Returns how many threads can run at once: one per usable CPU, at most processor_quota().
int usable_threads();

// Returns the CPU quota, given the folder /sys/fs/cgroup and the content of /proc/self/cgroup.
std::optional<int> processor_quota(const std::filesystem::path& groups, std::string_view membership);

}  // namespace gossamer
