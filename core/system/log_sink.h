#pragma once

#include <cstdint>
#include <string>

namespace gossamer {

enum class LogLevel : std::uint8_t { debug, info, warning, error };

// Sends all later log lines (core/logging.h) only to `sink`, on the thread that logs them. Meant for a
// library, whose host may use spdlog's default logger itself.
using LogSink = void (*)(LogLevel level, const std::string& line);
void redirect_log(LogSink sink) noexcept;

// Logs later lines only if `filter` returns true for them. A null filter passes all lines.
using LogFilter = bool (*)(LogLevel level, const std::string& message);
void filter_log(LogFilter filter) noexcept;

}  // namespace gossamer
