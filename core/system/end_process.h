#pragma once

#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <iostream>

namespace gossamer {

// Flushes standard output and returns `code`. If a write has failed, says so and returns 3 in place of 0.
inline int with_output_written(int code) {
  errno = 0;
  std::cout.flush();
  const bool failed = std::fflush(stdout) != 0 || std::ferror(stdout) != 0 || std::cout.bad();
  if (!failed || code != 0) return code;
  std::fprintf(stderr, "gossamer: cannot write standard output: %s\n",
               errno != 0 ? std::strerror(errno) : "the disk is full, or it is closed");
  return 3;
}

// Ends this process once its output has left. Destructors of static objects are passed over: libtorch's take
// apart its tables of operators, which costs more than a short run and helps leak detectors only.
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
