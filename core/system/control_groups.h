#pragma once

#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// Where Linux shows its control groups: containers and jobs are bounded by them.
inline constexpr std::string_view kControlGroups = "/sys/fs/cgroup";
// The content of /proc/self/cgroup.
std::string own_control_groups();

struct ControlGroup {
  std::filesystem::path folder;
  bool unified = false;  // of the second version, whose files have other names
};

// The groups of `membership` that a controller ("cpu") has under `root`. What binds one also binds the groups
// in it, so those around it are here too. In a container its own group may be the root.
std::vector<ControlGroup> control_groups(const std::filesystem::path& root, std::string_view membership,
                                         const std::string& controller);

}  // namespace gossamer
