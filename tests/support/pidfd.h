#pragma once

#include <unistd.h>

namespace gossamer {

// A descriptor that becomes readable when the process has ended, or -1.
inline int open_pidfd(pid_t process) {
  constexpr long kPidfdOpen = 434;  // the headers of glibc 2.28 have no name for it
  return static_cast<int>(syscall(kPidfdOpen, process, 0));
}

}  // namespace gossamer
