#pragma once

#include <chrono>
#include <optional>
#include <zmq.hpp>

#include "comms/zmq/zmq_socket.h"

namespace gossamer {

// Returns whether the server at `address` asks for keys, or nothing if its greeting does not tell within
// `patience`. libzmq does not report this reliably: on a mismatch the server often closes the connection
// before it has sent its own mechanism.
std::optional<bool> server_has_keys(zmq::context_t& context, const ZmqAddress& address,
                                    std::chrono::milliseconds patience);

// Returns the error message for a connection on which only one side has keys.
const char* key_mismatch_message(bool client_has_keys) noexcept;

}  // namespace gossamer
