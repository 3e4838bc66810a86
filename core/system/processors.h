#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string_view>
#include <vector>

namespace gossamer {

// The processors that this process may run on, a bit each: those of its job, container or taskset, not the
// machine's. As long on every process of a machine.
std::vector<std::uint64_t> usable_processors();

// How many there are; at least 1.
int count_processors(const std::vector<std::uint64_t>& processors) noexcept;

// How many processors' worth of time a control group leaves this process (docker --cpus, Kubernetes
// limits), rounded up; nothing without a bound.
std::optional<int> processor_quota();
// How many threads can run at once: one per usable processor, within that quota.
int usable_threads();

// The quota by the content of the folder /sys/fs/cgroup and of /proc/self/cgroup.
std::optional<int> processor_quota(const std::filesystem::path& groups, std::string_view membership);

}  // namespace gossamer
