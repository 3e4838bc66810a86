#pragma once

#include <cstdint>
#include <vector>
#include <zmq.hpp>

#include "comms/zmq/zmq_wire.h"

// Frames as ZeroMQ messages, and the socket options of both ends of a connection. Internal to those ends.
namespace gossamer {

// Returns a frame's message parts: the header, then the payload if any. The last part keeps the frame alive.
std::vector<zmq::message_t> parts_of(const Outgoing& outgoing);

struct Received {
  Result<Frame> frame;  // for a long payload (long_payloads.h), only the first part or a chunk
  // True for a part of a long payload. Its sender waits for an answer, so refusing it ends the connection.
  bool is_long = false;
};

// Reads the rest of the message that begins with `first`. The frame is `malformed` if it is invalid.
Received receive_frame(zmq::socket_t& socket, zmq::message_t first, std::uint64_t max_payload_bytes);

void apply_limits(zmq::socket_t& socket, const ZmqLimits& limits, bool ipv6, bool has_keys);

}  // namespace gossamer
