#pragma once

#include <cstdint>
#include <string>

namespace gossamer {

enum class LogLevel : std::uint8_t { debug, info, warning, error };

// From now on every line of the log (core/logging.h) goes to `sink` alone, on the thread that logs it. For a
// library, whose host may use spdlog's default logger itself.
using LogSink = void (*)(LogLevel level, const std::string& line);
void redirect_log(LogSink sink) noexcept;

// From now on a line is logged only if `filter` returns true for it. Null lets all pass.
using LogFilter = bool (*)(LogLevel level, const std::string& message);
void filter_log(LogFilter filter) noexcept;

}  // namespace gossamer
