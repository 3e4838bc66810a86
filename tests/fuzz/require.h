#pragma once

#include <cstdio>
#include <cstdlib>

namespace gossamer {

// libFuzzer saves the input that aborts. The line is printed because the optimizer merges calls of abort().
inline void require(bool condition, const char* file = __builtin_FILE(), int line = __builtin_LINE()) {
  if (condition) return;
  static_cast<void>(std::fprintf(stderr, "%s:%d: requirement failed\n", file, line));
  std::abort();
}

}  // namespace gossamer
