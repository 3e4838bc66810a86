#pragma once

#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <iostream>

namespace gossamer {

// Flushes standard output and returns `code`. If a write failed and `code` is 0, reports that and returns 3.
inline int with_output_written(int code) {
  errno = 0;
  std::cout.flush();
  const bool failed = std::fflush(stdout) != 0 || std::ferror(stdout) != 0 || std::cout.bad();
  if (!failed || code != 0) return code;
  std::fprintf(stderr, "gossamer: cannot write standard output: %s\n",
               errno != 0 ? std::strerror(errno) : "the disk is full, or it is closed");
  return 3;
}

// Flushes the output and ends the process. Skips static destructors: libtorch's dismantle its operator
// tables, which takes longer than a short run and only helps leak detectors.
[[noreturn]] inline void end_process(int code) {
  code = with_output_written(code);
#ifdef GOSSAMER_SANITIZED
  std::exit(code);
#else
  std::fflush(nullptr);
  _exit(code);
#endif
}

}  // namespace gossamer
