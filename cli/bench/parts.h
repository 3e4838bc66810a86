#pragma once

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <vector>

#include "cli/command_line.h"
#include "core/error.h"

namespace gossamer {

inline double seconds_since(std::chrono::steady_clock::time_point start) {
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
}

inline double median_of(std::vector<double> values) {
  const auto middle = values.begin() + static_cast<std::ptrdiff_t>(values.size() / 2);
  std::ranges::nth_element(values, middle);
  return *middle;
}

// Opens the file of --json, if given. Call it before measuring, so that a wrong name wastes no benchmark.
inline std::ofstream open_json(const CommandLine& line) {
  if (!line.extra.contains("json")) return {};
  std::ofstream json(line.extra.at("json"));
  if (!json) throw ConfigError("--json " + line.extra.at("json") + ": cannot be written");
  return json;
}

class ScratchFolder {
 public:
  ScratchFolder() {
    std::string path = (std::filesystem::temp_directory_path() / "gossamer-bench-XXXXXX").string();
    if (mkdtemp(path.data()) == nullptr) throw RunError("bench: no temporary folder: " + path);
    path_ = path;
  }
  ~ScratchFolder() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  ScratchFolder(const ScratchFolder&) = delete;
  ScratchFolder& operator=(const ScratchFolder&) = delete;
  const std::filesystem::path& path() const noexcept { return path_; }

 private:
  std::filesystem::path path_;
};

}  // namespace gossamer
