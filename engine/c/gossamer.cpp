// The functions of gossamer.h: pointers are checked, and exceptions become codes.
#include "engine/c/gossamer.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstring>
#include <mutex>
#include <new>
#include <string_view>

#include "core/error.h"
#include "core/log_sink.h"
#include "core/printable.h"
#include "engine/c/handle.h"
#include "engine/configuration.h"

struct gossamer_handle : gossamer::LoopHandle {  // NOLINT(readability-identifier-naming)
  using LoopHandle::LoopHandle;
};

namespace gossamer {
namespace {

// Not a string, so that it can be set without memory.
thread_local std::array<char, 2048> last_error_line{};

gossamer_status remember(gossamer_status status, std::string_view line) noexcept {
  std::size_t size = std::min(line.size(), last_error_line.size() - 1);
  const auto continues_character = [](char byte) {
    return (static_cast<unsigned char>(byte) & 0xC0U) == 0x80U;
  };
  while (size > 0 && size < line.size() && continues_character(line[size])) --size;
  std::memcpy(last_error_line.data(), line.data(), size);
  last_error_line[size] = '\0';
  return status;
}

template <class Call>
gossamer_status status_of(Call call) noexcept {
  try {
    try {
      call();
      return GOSSAMER_OK;
    } catch (const CallError& error) {
      return remember(error.status(), printable(error.what()));
    } catch (const Error& error) {
      return remember(error.exit_code(), printable(error.what()));
    } catch (const std::bad_alloc&) {
      throw;
    } catch (const std::exception& error) {
      return remember(GOSSAMER_ERROR_INTERNAL, "internal error: " + printable(error.what()));
    }
  } catch (const std::bad_alloc&) {
    return remember(GOSSAMER_ERROR_MEMORY, "out of memory");
  } catch (...) {
    return remember(GOSSAMER_ERROR_INTERNAL, "internal error");
  }
}

template <class Pointee>
Pointee* not_null(Pointee* pointer, const char* name) {
  if (pointer == nullptr) throw CallError(GOSSAMER_ERROR_CALL, std::string(name) + " is null");
  return pointer;
}

void log_to_standard_error(void*, std::int32_t level, const char* line) {
  constexpr std::array kNames{"debug", "info", "warning", "error"};
  if (level != GOSSAMER_LOG_DEBUG)
    std::fprintf(stderr, "gossamer: %s: %s\n", kNames.at(static_cast<std::size_t>(level)), line);
}

struct HostLog {
  std::mutex mutex;
  gossamer_log_function function = log_to_standard_error;
  void* context = nullptr;
} host_log;

void log_to_host(LogLevel level, const std::string& line) {
  const std::scoped_lock lock(host_log.mutex);
  if (host_log.function != nullptr)
    host_log.function(host_log.context, static_cast<std::int32_t>(level), line.c_str());
}

Options options_of(std::span<const char* const> settings) {
  Options options(full_schema());
  for (const char* const text : settings) {
    const std::string_view setting = not_null(text, "one of the settings");
    const std::size_t sign = setting.find('=');
    if (sign == std::string_view::npos) throw ConfigError(std::string(setting) + ": expected KEY=VALUE");
    options.set(setting.substr(0, sign), setting.substr(sign + 1));
  }
  return options;
}

gossamer_status open_handle(std::unique_ptr<LoopRole> (*make_role)(Options, bool),
                            const char* const* settings, std::size_t count, std::uint32_t flags,
                            gossamer_handle** handle) noexcept {
  return status_of([&] {
    *not_null(handle, "handle") = nullptr;
    if (flags > GOSSAMER_EVALUATES)
      throw CallError(GOSSAMER_ERROR_CALL,
                      "flags = " + std::to_string(flags) + "; expected 0 or GOSSAMER_EVALUATES");
    redirect_log(log_to_host);
    auto role = make_role(options_of(array_of(settings, count, "settings")), flags == GOSSAMER_EVALUATES);
    *handle = std::make_unique<gossamer_handle>(std::move(role)).release();
  });
}

}  // namespace
}  // namespace gossamer

using gossamer::not_null;
using gossamer::status_of;

int32_t gossamer_interface_version(void) {
  return GOSSAMER_INTERFACE_MAJOR * 1000 + GOSSAMER_INTERFACE_MINOR;
}

const char* gossamer_last_error(void) { return gossamer::last_error_line.data(); }

gossamer_status gossamer_join(const char* const* settings, size_t count, uint32_t flags,
                              gossamer_handle** handle) {
  return gossamer::open_handle(gossamer::make_client_role, settings, count, flags, handle);
}

gossamer_status gossamer_serve(const char* const* settings, size_t count, uint32_t flags,
                               gossamer_handle** handle) {
  return gossamer::open_handle(gossamer::make_server_role, settings, count, flags, handle);
}

gossamer_status gossamer_next(gossamer_handle* handle, int32_t timeout_ms, const gossamer_request** request) {
  return status_of([&] {
    *not_null(request, "request") = nullptr;
    *request = &not_null(handle, "handle")->next(timeout_ms);
  });
}

gossamer_status gossamer_load(gossamer_handle* handle, uint64_t request, const gossamer_tensor* tensors,
                              size_t count) {
  return status_of(
      [&] { not_null(handle, "handle")->load(request, gossamer::array_of(tensors, count, "tensors")); });
}

gossamer_status gossamer_answer(gossamer_handle* handle, uint64_t request, const gossamer_result* result) {
  return status_of([&] { not_null(handle, "handle")->answer(request, *not_null(result, "result")); });
}

gossamer_status gossamer_fail(gossamer_handle* handle, uint64_t request, const char* reason) {
  return status_of([&] { not_null(handle, "handle")->fail(request, not_null(reason, "reason")); });
}

gossamer_status gossamer_called_off(gossamer_handle* handle, uint64_t request, int32_t* called_off) {
  return status_of([&] {
    *not_null(called_off, "called_off") = 0;
    *called_off = not_null(handle, "handle")->called_off(request) ? 1 : 0;
  });
}

gossamer_status gossamer_setting(gossamer_handle* handle, const char* key, const char** value) {
  return status_of([&] {
    *not_null(value, "value") = nullptr;
    *value = not_null(handle, "handle")->setting(not_null(key, "key"));
  });
}

void gossamer_close(gossamer_handle* handle) { std::default_delete<gossamer_handle>()(handle); }

void gossamer_set_log(gossamer_log_function function, void* context) {
  const std::scoped_lock lock(gossamer::host_log.mutex);
  gossamer::host_log.function = function;
  gossamer::host_log.context = context;
}
