// The log of gossamer.h: to standard error, to the host's function, or into a queue.
#include <pthread.h>

#include <array>
#include <cstdio>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>

#include "core/system/log_sink.h"
#include "engine/c/calls.h"

namespace gossamer {
namespace {

void log_to_standard_error(void*, std::int32_t level, const char* line) {
  constexpr std::array kNames{"debug", "info", "warning", "error"};
  if (level != GOSSAMER_LOG_DEBUG)
    std::fprintf(stderr, "gossamer: %s: %s\n", kNames.at(static_cast<std::size_t>(level)), line);
}

struct HostLog {
  std::mutex mutex;
  gossamer_log_function function = log_to_standard_error;
  void* context = nullptr;
  std::optional<std::int32_t> least_kept;  // if set, lines from this level up are queued instead
  std::deque<std::pair<std::int32_t, std::string>> kept;
};

HostLog& host_log();

// Resets the log in a child of fork(), since a thread of the parent may have held its mutex.
void renew_log_after_fork() {
  std::construct_at(&host_log().mutex);
  std::construct_at(&host_log().kept);
}

// Returns the log's state, which is never destroyed, since the host may exit while a run logs.
HostLog& host_log() {
  static HostLog* const log = [] {
    pthread_atfork(nullptr, nullptr, renew_log_after_fork);
    return std::make_unique<HostLog>().release();
  }();
  return *log;
}

void log_to_host(LogLevel level, const std::string& line) {
  constexpr std::size_t kMostKeptLines = 10'000;
  const auto number = static_cast<std::int32_t>(level);
  HostLog& log = host_log();
  const std::scoped_lock lock(log.mutex);
  if (!log.least_kept) {
    if (log.function != nullptr) log.function(log.context, number, line.c_str());
  } else if (number >= *log.least_kept) {
    if (log.kept.size() == kMostKeptLines) log.kept.pop_front();
    log.kept.emplace_back(number, line);
  }
}

}  // namespace

void redirect_log_to_host() {
  host_log();
  redirect_log(log_to_host);
}

}  // namespace gossamer

void gossamer_set_log(gossamer_log_function function, void* context) {
  auto& log = gossamer::host_log();
  const std::scoped_lock lock(log.mutex);
  log.function = function;
  log.context = context;
  log.least_kept.reset();
}

void gossamer_keep_log(int32_t least_level) {
  auto& log = gossamer::host_log();
  const std::scoped_lock lock(log.mutex);
  log.least_kept = least_level;
}

const char* gossamer_next_log(int32_t* level) {
  thread_local std::string line;
  auto& log = gossamer::host_log();
  const std::scoped_lock lock(log.mutex);
  if (log.kept.empty()) return nullptr;
  if (level != nullptr) *level = log.kept.front().first;
  line = std::move(log.kept.front().second);
  log.kept.pop_front();
  return line.c_str();
}
