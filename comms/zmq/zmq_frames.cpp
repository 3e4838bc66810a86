#include "comms/zmq/zmq_frames.h"

#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "comms/payloads/long_payloads.h"
#include "comms/zmq/zmq_socket.h"

namespace gossamer {
namespace {

// Complete frames that libzmq holds for one peer before it stops reading from that peer's connection.
constexpr int kReceiveHighWater = 2;

// The memory behind a message part that libzmq sends without copying it.
struct SentPartOwner {
  HeaderBytes header;
  SharedBytes payload;
  std::shared_ptr<const Departure> departure;
};

void release_sent_part(void*, void* kept) {
  std::unique_ptr<SentPartOwner>(static_cast<SentPartOwner*>(kept)).reset();
}

// The parts of one received message. Parts beyond the second are counted and dropped.
struct MessageParts {
  zmq::message_t header;
  zmq::message_t payload;
  std::size_t count = 0;
};

MessageParts receive_parts(zmq::socket_t& socket, zmq::message_t first) {
  MessageParts parts;
  parts.header = std::move(first);
  parts.count = 1;
  for (bool more = parts.header.more(); more; ++parts.count) {
    zmq::message_t part;
    receive_zmq_part(socket, part);
    more = part.more();
    if (parts.count == 1) parts.payload = std::move(part);
  }
  return parts;
}

// Decodes a message's parts into a frame. An empty payload has no part of its own.
Result<Frame> decode_parts(MessageParts parts, std::uint64_t max_payload_bytes) {
  if (parts.count > 2) {
    return Fault{FaultKind::malformed, "message of " + std::to_string(parts.count) + " parts"};
  }
  if (parts.count == 2 && parts.payload.size() == 0) {
    return Fault{FaultKind::malformed, "empty second part"};
  }
  auto header = decode_header({parts.header.data<std::byte>(), parts.header.size()}, max_payload_bytes);
  if (!header) return header.fault();
  SharedBytes payload;
  if (parts.count == 2) {
    auto message = std::make_shared<zmq::message_t>(std::move(parts.payload));
    const std::span<const std::byte> bytes{message->data<std::byte>(), message->size()};
    payload = {std::move(message), bytes};
  }
  const bool is_chunk = header.value().type == FrameType::chunk;
  if (!is_chunk && !is_long(header.value())) return decode_frame(header.value(), std::move(payload));
  // Check only the length; the checksum is checked once the whole payload has arrived.
  const std::uint64_t expected = is_chunk ? header.value().payload_bytes : kFirstPart;
  if (payload.size() != expected || (is_chunk && expected > kChunk))
    return malformed("part of a payload with " + std::to_string(payload.size()) + " bytes");
  return Frame{header.value(), std::move(payload)};
}

}  // namespace

std::vector<zmq::message_t> parts_of(const Outgoing& outgoing) {
  auto kept = std::make_unique<SentPartOwner>(
      SentPartOwner{encode_header(outgoing.frame.header), outgoing.frame.payload, outgoing.departure});
  std::span<const std::byte> last = kept->header;
  std::vector<zmq::message_t> parts;
  if (kept->payload.size() > 0) {
    parts.emplace_back(kept->header.data(), kept->header.size());
    last = kept->payload.bytes;
  }
  // libzmq takes a mutable pointer and does not write through it on tcp and ipc.
  parts.emplace_back(const_cast<std::byte*>(last.data()), last.size(), release_sent_part, kept.get());
  (void)kept.release();  // now libzmq's, until release_sent_part()
  return parts;
}

Received receive_frame(zmq::socket_t& socket, zmq::message_t first, std::uint64_t max_payload_bytes) {
  MessageParts parts = receive_parts(socket, std::move(first));
  const bool is_long = parts.payload.size() >= kFirstPart;
  return {decode_parts(std::move(parts), max_payload_bytes), is_long};
}

// libzmq's own heartbeats stay off: they take a peer for dead in the middle of a long message, and in
// libzmq 4.3.4 they abort the process if they find a connection that broke before all it had brought was
// read.
void apply_limits(zmq::socket_t& socket, const ZmqLimits& limits, bool ipv6, bool has_keys) {
  socket.set(zmq::sockopt::linger, zmq_milliseconds(limits.linger));
  socket.set(zmq::sockopt::sndhwm, static_cast<int>(limits.queue_frames));
  socket.set(zmq::sockopt::rcvhwm, kReceiveHighWater);
  socket.set(zmq::sockopt::maxmsgsize,
             message_limit(std::min<std::uint64_t>(limits.max_payload_bytes, kFirstPart), has_keys));
  socket.set(zmq::sockopt::ipv6, ipv6);
}

}  // namespace gossamer
