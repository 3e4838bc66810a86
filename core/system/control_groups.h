#pragma once

#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// The mount point of Linux's control groups, which limit containers and jobs.
inline constexpr std::string_view kControlGroups = "/sys/fs/cgroup";
// Returns the content of /proc/self/cgroup.
std::string own_control_groups();

struct ControlGroup {
  std::filesystem::path folder;
  bool unified = false;  // true for cgroup v2, whose files have other names
};

// Returns the groups that `membership` lists for a controller ("cpu") under `root`, and their ancestors,
// whose limits apply too. In a container the process's own group may be the root.
std::vector<ControlGroup> control_groups(const std::filesystem::path& root, std::string_view membership,
                                         const std::string& controller);

}  // namespace gossamer
