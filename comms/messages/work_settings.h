#pragma once

#include <cstdint>
#include <cstring>
#include <string>

#include "comms/payloads/long_payloads.h"
#include "core/byte_source.h"
#include "core/result.h"

// Appends a client's settings and their length to a request. Requests to train have them if the run's
// strategy plans, and requests to evaluate if it plans evaluations.
namespace gossamer {

inline SharedBytes with_settings(const SharedBytes& request, const SharedBytes& settings) {
  const std::uint64_t size = settings.size();
  ByteBuffer length(sizeof size);
  std::memcpy(length.data(), &size, sizeof size);
  const SharedBytes all = concatenated({request, settings, SharedBytes::of(std::move(length))});
  return all.size() > kFirstPart ? all : in_memory(all);  // only a long payload is sent piece by piece
}

// Removes the settings from an untrusted request, and returns a copy, so that its memory can be reused.
inline Result<std::string> take_settings(SharedBytes& request) {
  std::uint64_t size = 0;
  if (request.size() < sizeof size) return malformed("a model without its settings");
  const SharedBytes all = in_memory(request);
  const auto body = all.bytes.first(all.size() - sizeof size);
  std::memcpy(&size, body.data() + body.size(), sizeof size);
  if (size > body.size()) return malformed("settings that are longer than their message");
  request = {all.owner, body.first(body.size() - size)};
  return std::string(reinterpret_cast<const char*>(body.last(size).data()), size);
}

}  // namespace gossamer
