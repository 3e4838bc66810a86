#include "comms/zmq/zmq_session.h"

#include <algorithm>
#include <utility>

#include "comms/payloads/long_payloads.h"
#include "core/checksum.h"

namespace gossamer {
namespace {

// ZMTP (RFC 23, RFC 26): bytes that CURVE adds to a part, and upper bounds of one side's handshake.
constexpr std::uint64_t kCurveBytesPerPart = 33;
constexpr std::uint64_t kPlainHandshake = 192, kCurveHandshake = 704;

}  // namespace

SessionControl session_control_of(const FrameHeader& header) noexcept {
  const bool is_word = header.type == FrameType::heartbeat &&
                       header.samples <= static_cast<std::int64_t>(SessionControl::skipped);
  return is_word ? static_cast<SessionControl>(header.samples) : SessionControl::none;
}

Frame encode_session_control(SessionControl word, std::uint64_t session) {
  return make_frame({.run_id = session, .samples = static_cast<std::int64_t>(word)}, {});
}

void Session::attach(Rank connection) {
  connection_ = connection;
  // If nothing was sent before, nothing needs resending, so do not wait for the other end's `open`.
  may_send_ = written_ == 0;
}

void Session::detach() {
  ++breaks_;
  connection_.reset();
  has_sent_open_ = is_open_ = may_send_ = has_stamped_ = seems_stuck_ = false;
  stamp_.reset();
  position_ = 0;
}

bool Session::write(Wire& wire) {
  if (!connection_) return true;
  if (!has_sent_open_) {
    Frame open = encode_session_control(SessionControl::open, id_);
    open.header.sequence = was_open_ ? 1 : 0;
    has_sent_open_ = send_control_frame(wire, std::move(open));
    if (!has_sent_open_) return false;
  }
  if (!may_send_) return true;
  while (next_ < first_ + kept_.size()) {
    const Outgoing& message = kept_[next_ - first_];
    if (!has_stamped_) {
      Frame stamp = encode_session_control(SessionControl::stamp);
      stamp.header.sequence = next_;
      stamp.header.client = static_cast<ClientId>(length_on_wire(message.frame));
      stamp.header.elements = checksum(message.frame);
      has_stamped_ = send_control_frame(wire, std::move(stamp));
    }
    if (!has_stamped_ || wire.write({*connection_, message.frame, message.departure}) != Sent::yes)
      return false;
    if (next_ < written_) own_bytes_ += message.frame.wire_bytes();
    has_stamped_ = false;
    written_ = std::max(written_, ++next_);
  }
  return acknowledged_ == received_ ||
         send_control_frame(wire, encode_session_control(SessionControl::receipt));
}

void Session::write_heartbeat(Wire& wire, const Frame& heartbeat) {
  if (!write(wire) || !connection_ || !may_send_) return;
  // Repeat the last receipt, which can be lost without an error: if a flipped bit in its ZMTP header marks it
  // as a protocol command, libzmq drops it.
  if (heartbeat_ack_ != received_ &&
      send_control_frame(wire, encode_session_control(SessionControl::receipt)))
    heartbeat_ack_ = received_;
  static_cast<void>(wire.write({*connection_, heartbeat, nullptr}));
}

bool Session::send_control_frame(Wire& wire, Frame word) {
  word.header.round = static_cast<Round>(received_);
  if (!connection_ || wire.write({*connection_, std::move(word), nullptr}) != Sent::yes) return false;
  acknowledged_ = received_;
  own_bytes_ += kFrameHeaderBytes;
  return true;
}

Result<bool> Session::handle_frame(const Frame& frame) {
  seems_stuck_ = false;
  if (stamp_) return handle_stamped_frame(frame);
  position_ += length_on_wire(frame);
  const FrameHeader& header = frame.header;
  // Accept a refusal without a message number: the wire itself, and releases without sessions, send those.
  if (header.type == FrameType::refuse) return true;
  if (header.type != FrameType::heartbeat) return malformed("a message without its number");
  const SessionControl word = session_control_of(header);
  if (word != SessionControl::none) own_bytes_ += kFrameHeaderBytes;
  if (word == SessionControl::open) return handle_open_frame(header);
  if (!is_open_) return malformed("the session was not opened");
  if (word == SessionControl::none) {
    breaks_ = 0;  // the connection works: heartbeats come only after all resent messages
    return true;
  }
  if (static_cast<std::uint64_t>(header.round) > next_ || !drop_confirmed(header.round))
    return malformed("a receipt for messages that were not sent");
  if (word != SessionControl::stamp) return false;
  if (header.sequence != received_) return malformed("a message is missing");
  stamp_ = header;
  return false;
}

Result<bool> Session::handle_open_frame(const FrameHeader& open) {
  if (is_open_ || open.run_id != id_ || !drop_confirmed(open.round))
    return malformed("another session was opened");
  if (!may_send_) next_ = first_;
  next_ = std::max(next_, first_);
  is_open_ = was_open_ = may_send_ = true;
  return false;
}

Result<bool> Session::handle_stamped_frame(const Frame& frame) {
  const FrameHeader stamp = stamp_.value_or(FrameHeader{});
  const auto length = static_cast<std::uint64_t>(stamp.client);
  const bool is_skipped = session_control_of(frame.header) == SessionControl::skipped;
  if (!is_skipped && (frame.header.type == FrameType::heartbeat || length_on_wire(frame) != length))
    return malformed("a message is missing");
  if (!is_skipped && checksum(frame) != stamp.elements) return malformed("payload checksum is wrong");
  stamp_.reset();
  position_ += length;
  ++received_;
  breaks_ = 0;
  return !is_skipped;
}

bool Session::drop_confirmed(Round received) {
  const auto count = static_cast<std::uint64_t>(received);
  if (count < first_ || count > written_) return false;
  for (; first_ < count; ++first_) {
    if (const Outgoing& message = kept_.front(); message.departure) message.departure->confirm(message.frame);
    kept_.pop_front();
  }
  return true;
}

// A flipped bit in a ZMTP length makes libzmq wait for up to 256 KiB more. Heartbeats alone would take an
// hour to supply them, so this has to be detected.
bool Session::is_read_stuck(std::uint64_t bytes_read) {
  const std::uint64_t handshake = has_keys_ ? kCurveHandshake : kPlainHandshake;
  const bool is_beyond =
      stamp_ && bytes_read > handshake + position_ + static_cast<std::uint64_t>(stamp_->client);
  return std::exchange(seems_stuck_, is_beyond) && is_beyond;
}

std::uint64_t Session::take_own_bytes() noexcept { return std::exchange(own_bytes_, 0); }

std::uint64_t Session::length_on_wire(const Frame& frame) const noexcept {
  const auto part = [this](std::uint64_t bytes) {
    if (has_keys_) bytes += kCurveBytesPerPart;
    return bytes + (bytes > 255 ? 9 : 2);
  };
  const std::size_t payload = frame.payload.size();
  return part(frame.wire_bytes() - payload) + (payload > 0 ? part(payload) : 0);
}

// Returns a checksum for a part of a long payload without CURVE; otherwise 0, as the frame is checked anyway.
std::uint64_t Session::checksum(const Frame& frame) const noexcept {
  const bool is_part = frame.header.type == FrameType::chunk || is_long(frame.header);
  return is_part && !has_keys_ ? checksum_of(frame.payload.bytes) : 0;
}

}  // namespace gossamer
