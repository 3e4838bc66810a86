#include "core/logging.h"

#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <memory>

#include "core/system/log_sink.h"
#include "core/text/printable.h"

namespace gossamer {
namespace {

// spdlog makes its logger at the first use, behind a guard that the thread sanitizer cannot see.
// It sees this one.
spdlog::logger& logger() {
  [[maybe_unused]] static const spdlog::logger* const first = spdlog::default_logger_raw();
  return *spdlog::default_logger_raw();
}

constexpr const char* kTimePattern = "%Y-%m-%dT%H:%M:%S.%eZ ";

std::atomic<LogSink> log_sink = nullptr;
std::atomic<LogFilter> log_filter = nullptr;

void log_line(LogLevel level, const std::string& message) {
  constexpr std::array kLevels{spdlog::level::debug, spdlog::level::info, spdlog::level::warn,
                               spdlog::level::err};
  if (const LogFilter filter = log_filter; filter != nullptr && !filter(level, message)) return;
  if (const LogSink sink = log_sink) return sink(level, printable(message));
  logger().log(kLevels[static_cast<std::size_t>(level)], "{}", printable(message));
}

}  // namespace

std::string timestamp() {
  spdlog::pattern_formatter formatter(kTimePattern, spdlog::pattern_time_type::utc, "");
  spdlog::memory_buf_t text;
  formatter.format(spdlog::details::log_msg("", spdlog::level::info, ""), text);
  return {text.data(), text.size()};
}

void set_up_logging(int verbosity, bool timestamps) {
  constexpr std::array kLevels{spdlog::level::err, spdlog::level::warn, spdlog::level::info,
                               spdlog::level::debug};
  auto logger =
      std::make_shared<spdlog::logger>("gossamer", std::make_shared<spdlog::sinks::stderr_sink_mt>());
  logger->set_level(kLevels[static_cast<std::size_t>(std::clamp(verbosity, -2, 1) + 2)]);
  // On a terminal the message first wipes the progress line that the cursor may stand on.
  const std::string wipe = ::isatty(STDERR_FILENO) != 0 ? "\r\x1b[K" : "";
  logger->set_pattern(wipe + (timestamps ? kTimePattern : "") + "gossamer: %l: %v",
                      spdlog::pattern_time_type::utc);
  spdlog::set_default_logger(std::move(logger));
}

void redirect_log(LogSink sink) noexcept { log_sink = sink; }
void filter_log(LogFilter filter) noexcept { log_filter = filter; }

void log_error(const std::string& message) { log_line(LogLevel::error, message); }
void log_warning(const std::string& message) { log_line(LogLevel::warning, message); }
void log_debug(const std::string& message) { log_line(LogLevel::debug, message); }
void log_info(const std::string& message) { log_line(LogLevel::info, message); }

}  // namespace gossamer
