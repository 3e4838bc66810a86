#include "core/system/control_groups.h"

#include <cstddef>
#include <fstream>
#include <iterator>
#include <sstream>

namespace gossamer {

std::string own_control_groups() {
  std::ifstream file("/proc/self/cgroup");
  return {std::istreambuf_iterator<char>(file), {}};
}

std::vector<ControlGroup> control_groups(const std::filesystem::path& root, std::string_view membership,
                                         const std::string& controller) {
  std::vector<ControlGroup> found;
  std::istringstream lines{std::string(membership)};
  for (std::string line; std::getline(lines, line);) {
    const std::size_t first = line.find(':'), second = line.find(':', first + 1);
    if (second == std::string::npos) continue;
    const std::string controllers = ',' + line.substr(first + 1, second - first - 1) + ',';
    const bool unified = controllers == ",,";
    if (!unified && !controllers.contains(',' + controller + ',')) continue;
    const std::filesystem::path top = unified ? root : root / controller;
    for (std::filesystem::path group = std::filesystem::path(line.substr(second + 1)).relative_path();;
         group = group.parent_path()) {
      found.push_back({top / group, unified});
      if (group.empty()) break;
    }
  }
  return found;
}

}  // namespace gossamer
