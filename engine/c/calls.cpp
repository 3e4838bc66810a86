#include "engine/c/calls.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <new>
#include <string_view>
#include <utility>

#include "core/error.h"
#include "core/errors/failure.h"
#include "core/logging.h"
#include "core/text/printable.h"
#include "engine/settings/configuration.h"
#include "engine/settings/given_settings.h"
#include "engine/settings/limits.h"
#include "peers/data_parallel/loop_replica.h"

namespace gossamer {
namespace {

// The thread's last error. These are arrays, so that setting them needs no allocation.
thread_local std::array<char, 2048> last_error_line{}, last_subject{};
thread_local FailureCode last_code{};

gossamer_status store_last_error(gossamer_status status, std::string_view line,
                                 const Failure& failure = {}) noexcept {
  std::size_t size = std::min(line.size(), last_error_line.size() - 1);
  const auto continues_character = [](char byte) {
    return (static_cast<unsigned char>(byte) & 0xC0U) == 0x80U;
  };
  while (size > 0 && size < line.size() && continues_character(line[size])) --size;
  std::memcpy(last_error_line.data(), line.data(), size);
  last_error_line[size] = '\0';
  last_subject[failure.subject.copy(last_subject.data(), last_subject.size() - 1)] = '\0';
  last_code = failure.code;
  return status;
}

}  // namespace

gossamer_status status_of_exception() noexcept {
  try {
    try {
      throw;
    } catch (const CallError& error) {
      return store_last_error(error.status(), printable(error.what()), failure_of(error));
    } catch (const LoopError& error) {
      constexpr std::array<gossamer_status, 3> kOfCause{GOSSAMER_ERROR_CALL, GOSSAMER_ERROR_TENSOR,
                                                        GOSSAMER_ERROR_VALUE};
      return store_last_error(kOfCause.at(static_cast<std::size_t>(error.cause)), printable(error.what()),
                              failure_of(error));
    } catch (const Error& error) {
      return store_last_error(error.exit_code(), printable(error.what()), failure_of(error));
    } catch (const std::bad_alloc&) {
      throw;
    } catch (const std::exception& error) {
      return store_last_error(GOSSAMER_ERROR_INTERNAL, "internal error: " + printable(error.what()));
    }
  } catch (const std::bad_alloc&) {
    return store_last_error(GOSSAMER_ERROR_MEMORY, "out of memory");
  } catch (...) {
    return store_last_error(GOSSAMER_ERROR_INTERNAL, "internal error");
  }
}

std::pair<std::string, std::string> key_and_value_of(const char* setting) {
  const std::string text = not_null(setting, "one of the settings");
  const std::size_t sign = text.find('=');
  if (sign == std::string::npos) throw ConfigError(text + ": expected NAME=VALUE");
  return {text.substr(0, sign), text.substr(sign + 1)};
}

Options parse_c_settings(const char* const* settings, std::size_t count) {
  redirect_log_to_host();
  raise_open_file_limit(0);
  Options options(full_schema());
  std::optional<std::string> file;
  Flags flags;
  const auto apply = [&] {
    for (const std::string& warning : read_settings(options, file, std::exchange(flags, {}), ConfigUse::run))
      log_warning(warning);
  };
  for (const char* const setting : checked_span(settings, count, "settings")) {
    const auto [key, value] = key_and_value_of(setting);
    if (key == "config") {
      apply();
      file = value;
    } else {
      flags.emplace_back(key, value);
    }
  }
  apply();
  return options;
}

}  // namespace gossamer

const char* gossamer_last_error(void) { return gossamer::last_error_line.data(); }
const char* gossamer_last_error_subject(void) { return gossamer::last_subject.data(); }

const char* gossamer_last_error_code(void) {
  constexpr std::array kNames{"", "setting", "unset", "tensor", "gradient", "differs"};
  const auto code = static_cast<std::size_t>(gossamer::last_code);
  return code < kNames.size() ? kNames[code] : "";
}
