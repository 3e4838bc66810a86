#include "cli/run/job_log.h"

#include <cstdint>
#include <mutex>
#include <span>
#include <sstream>
#include <string>
#include <utility>

#include "comms/mpi/mpi_broadcast.h"
#include "core/logging.h"
#include "core/system/log_sink.h"
#include "core/text/printable.h"

namespace gossamer {
namespace {

// Warnings that a rank holds back. They are global, like the log and its filter.
struct HeldWarnings {
  std::mutex mutex;
  std::string lines;
};
HeldWarnings& held_warnings() {
  static HeldWarnings held;
  return held;
}

template <bool kIsFirstRank>
bool hold_warning(LogLevel level, const std::string& message) {
  const std::scoped_lock lock(held_warnings().mutex);
  if (level == LogLevel::warning) held_warnings().lines += printable(message) + '\n';
  return kIsFirstRank || level == LogLevel::error || level == LogLevel::debug;
}

std::string take_held_warnings() {
  filter_log(nullptr);
  const std::scoped_lock lock(held_warnings().mutex);
  return std::exchange(held_warnings().lines, {});
}

}  // namespace

void log_once_per_job(const MpiSession& session, const std::function<void()>& work) {
  filter_log(session.rank() == 0 ? hold_warning<true> : hold_warning<false>);
  try {
    work();
  } catch (...) {
    take_held_warnings();
    throw;
  }
  const std::string own = take_held_warnings();
  std::uint64_t bytes = own.size();
  broadcast_bytes(session, std::as_writable_bytes(std::span(&bytes, 1)));
  std::string first = own;
  first.resize(bytes);
  if (bytes > 0) broadcast_bytes(session, std::as_writable_bytes(std::span(first)));
  std::istringstream lines(own);
  for (std::string line; std::getline(lines, line);) {
    if (!first.contains(line + '\n')) log_warning("rank " + std::to_string(session.rank()) + ": " + line);
  }
}

}  // namespace gossamer
