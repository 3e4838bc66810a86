#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "core/logging.h"

namespace gossamer {

// Rate-limits warnings that remote peers can cause at will: one line every few seconds, with the number of
// suppressed ones.
class ThrottledWarning {
 public:
  using Clock = std::chrono::steady_clock;
  // The `free_lines` for warnings whose reasons differ and matter, such as those about refused clients.
  static constexpr std::uint64_t kManyLines = 100;

  // The first `free_lines` are all logged.
  explicit ThrottledWarning(std::uint64_t free_lines = 1) : free_lines_(free_lines) {}

  void warn(const std::string& line) {
    const Clock::time_point now = Clock::now();
    if (free_lines_ > 0) {
      --free_lines_;
    } else if (now - last_ < kLogInterval) {
      ++suppressed_;
      return;
    }
    last_ = now;
    const std::uint64_t others = std::exchange(suppressed_, 0);
    log_warning(others == 0 ? line
                            : line + "; and " + std::to_string(others) + " more since the last such line");
  }

 private:
  static constexpr std::chrono::seconds kLogInterval{5};
  std::uint64_t free_lines_;
  Clock::time_point last_{};
  std::uint64_t suppressed_ = 0;
};

}  // namespace gossamer
