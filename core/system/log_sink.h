#pragma once

#include <cstdint>
#include <string>

namespace gossamer {

enum class LogLevel : std::uint8_t { debug, info, warning, error };

using LogSink = void (*)(LogLevel level, const std::string& line);
// Sends all later log lines (core/logging.h) only to `sink`, on the thread that logs them. Meant for a
// library, whose host may use spdlog's default logger itself.
void redirect_log(LogSink sink) noexcept;

using LogFilter = bool (*)(LogLevel level, const std::string& message);
// Logs later lines only if `filter` returns true for them. A null filter passes all lines.
void filter_log(LogFilter filter) noexcept;

}  // namespace gossamer
