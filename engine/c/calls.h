#pragma once

#include <unistd.h>

#include <memory>
#include <span>
#include <stdexcept>
#include <string>
#include <utility>

#include "core/options.h"
#include "engine/c/gossamer.h"

// The common parts of the functions of gossamer.h: pointers are checked, and exceptions become codes.
namespace gossamer {

// A misuse of gossamer.h by its caller. It leaves the handle unchanged.
class CallError : public std::runtime_error {
 public:
  CallError(gossamer_status status, const std::string& what) : std::runtime_error(what), status_(status) {}
  gossamer_status status() const noexcept { return status_; }

 private:
  gossamer_status status_;
};

inline CallError wrong_call_error(const std::string& what) { return {GOSSAMER_ERROR_CALL, what}; }

template <class Pointee>
Pointee* not_null(Pointee* pointer, const char* name) {
  if (pointer == nullptr) throw wrong_call_error(std::string(name) + " is null");
  return pointer;
}

// Returns a C array as a span. Throws CallError if it is null but not empty.
template <class Element>
std::span<const Element> checked_span(const Element* first, std::size_t count, const char* name) {
  return {count > 0 ? not_null(first, name) : first, count};
}

// An object tagged with its process: a child of fork() has a handle's memory, but none of its threads.
template <class Object>
struct ProcessBound : Object {
  using Object::Object;
  pid_t process = getpid();
};

template <class Object>
Object& object_unless_forked(ProcessBound<Object>* handle, const char* name) {
  if (not_null(handle, name)->process != getpid())
    throw wrong_call_error("the handle belongs to process " + std::to_string(handle->process) +
                           ", and cannot be used after fork(); open a new one");
  return *handle;
}

template <class Handle>
void close_unless_forked(Handle* handle) noexcept {
  if (handle != nullptr && handle->process == getpid()) std::default_delete<Handle>()(handle);
}

// Returns the status code of the exception being handled, and stores its message for gossamer_last_error().
gossamer_status status_of_exception() noexcept;

template <class Call>
gossamer_status catch_as_status(Call call) noexcept {
  try {
    call();
    return GOSSAMER_OK;
  } catch (...) {
    return status_of_exception();
  }
}

// Redirects the engine's log to the destination chosen by gossamer_set_log() or gossamer_keep_log().
void redirect_log_to_host();

// These two parse settings of the form "NAME=VALUE", and throw ConfigError.
std::pair<std::string, std::string> key_and_value_of(const char* setting);
Options parse_c_settings(const char* const* settings, std::size_t count);

}  // namespace gossamer
