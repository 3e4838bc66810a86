// A library for LD_PRELOAD that kills its process at a chosen rename.
//
// RENAMES_LOG    a file to which each rename first appends its new name, as a line
// KILL_AT_RENAME N: SIGKILL just before the N-th rename; -N: just after it

#include <fcntl.h>

#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <fstream>

extern "C" int rename(const char* from, const char* to) noexcept {
  static std::atomic<long> count = 0;
  const long number = ++count;
  const char* const chosen = std::getenv("KILL_AT_RENAME");
  const long fatal = chosen != nullptr ? std::strtol(chosen, nullptr, 10) : 0;
  if (const char* const log = std::getenv("RENAMES_LOG")) std::ofstream(log, std::ios::app) << to << '\n';
  if (number == fatal) std::raise(SIGKILL);
  const int result = ::renameat(AT_FDCWD, from, AT_FDCWD, to);
  if (number == -fatal) std::raise(SIGKILL);
  return result;
}
