#pragma once

#include <string>
#include <string_view>

#include "comms/transport.h"

// A client's `timeout` from Transport::receive() tells the state of its link by its reason.
namespace gossamer {

inline constexpr std::string_view kInTransit = "a payload is in transit";
inline constexpr std::string_view kNoLink = "no connection: ";  // the cause follows

// Returns whether a long payload has advanced, either way, since the last timeout.
inline bool shows_progress(const Result<Message>& received) {
  return !received && received.fault().reason == kInTransit;
}

// Returns " (CAUSE)" if the server cannot be reached, for the end of a message; otherwise "".
inline std::string cause_in(const Result<Message>& received) {
  if (received || !received.fault().reason.starts_with(kNoLink)) return "";
  return " (" + received.fault().reason.substr(kNoLink.size()) + ")";
}

}  // namespace gossamer
