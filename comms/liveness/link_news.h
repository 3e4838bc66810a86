#pragma once

#include <string>

#include "comms/transport.h"

// The code of a client's `timeout` fault from Transport::receive() tells the state of its link.
namespace gossamer {

// Returns whether a long payload has advanced, either way, since the last timeout.
inline bool shows_payload_progress(const Result<Message>& received) {
  return !received && received.fault().code == FailureCode::in_transit;
}

// Returns " (CAUSE)" if the server cannot be reached, for the end of a message; otherwise "".
inline std::string cause_in(const Result<Message>& received) {
  if (received || received.fault().code != FailureCode::no_link) return "";
  return " (" + received.fault().reason + ")";
}

}  // namespace gossamer
