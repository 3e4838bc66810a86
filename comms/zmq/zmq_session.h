#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include "comms/zmq/zmq_wire.h"

// A session outlives the connections that carry it, and delivers each message once and in order, although
// bits change or connections break (docs/internals/wire_format.md).
namespace gossamer {

// A session's control words, sent in a heartbeat's `samples`. That frame's `round` counts the messages that
// its sender has received.
enum class SessionControl : std::uint8_t {
  none = 0,
  open = 1,     // first on each connection; `run_id`: the session; `sequence` 1: the server has known it
  stamp = 2,    // before each message; `sequence`: its number; `client`: its length; `elements`: a checksum
  receipt = 3,  // carries only `round`
  close = 4,    // the session `run_id` is over, or unknown
  skipped = 5,  // never sent: stands for a message that the wire has dropped on purpose
};
SessionControl session_control_of(const FrameHeader& header) noexcept;
Frame encode_session_control(SessionControl word, std::uint64_t session = 0);

// One end of a session. Used only by the I/O thread; no clock.
class Session {
 public:
  Session(std::uint64_t id, bool has_keys) : id_(id), has_keys_(has_keys) {}

  std::uint64_t id() const noexcept { return id_; }
  // Returns the wire's rank of the current connection.
  std::optional<Rank> connection() const noexcept { return connection_; }
  // Returns whether both ends have sent `open` on the current connection.
  bool is_open() const noexcept { return is_open_; }
  // Returns how many connections were lost since anything last arrived.
  int losses_in_a_row() const noexcept { return breaks_; }
  // Returns how many messages the other end has not confirmed.
  std::size_t unconfirmed_count() const noexcept { return kept_.size(); }

  void attach(Rank connection);
  void detach();

  void add(Outgoing message) { kept_.push_back(std::move(message)); }
  // Writes the pending messages. Returns whether all that may be sent were sent.
  bool write(Wire& wire);
  // Writes a heartbeat, which is not numbered, unless messages are waiting.
  void write_heartbeat(Wire& wire, const Frame& heartbeat);

  // Takes a received frame, and returns whether it is for the caller. A fault makes the connection useless.
  Result<bool> handle_frame(const Frame& frame);
  bool expects_stamped_message() const noexcept { return stamp_.has_value(); }
  // Returns whether libzmq waits for more bytes than the announced message has, at two calls in a row.
  // `bytes_read` counts all bytes read from the current connection.
  bool is_read_stuck(std::uint64_t bytes_read);

  // Returns the bytes of the session's own frames and of repeated messages since the last call.
  std::uint64_t take_own_bytes() noexcept;

 private:
  std::uint64_t length_on_wire(const Frame& frame) const noexcept;
  std::uint64_t checksum(const Frame& frame) const noexcept;
  bool send_control_frame(Wire& wire, Frame word);
  bool drop_confirmed(Round received);
  Result<bool> handle_open_frame(const FrameHeader& open);
  Result<bool> handle_stamped_frame(const Frame& frame);

  std::uint64_t id_;
  bool has_keys_;
  bool was_open_ = false;
  int breaks_ = 0;
  std::uint64_t own_bytes_ = 0;

  // The unconfirmed messages, and counts of messages. Outgoing: confirmed (first_) <= next to send <= ever
  // written. Incoming: received, and confirmed so far by any frame or along with a heartbeat.
  std::deque<Outgoing> kept_;
  std::uint64_t first_ = 0, next_ = 0, written_ = 0;
  std::uint64_t received_ = 0, acknowledged_ = 0, heartbeat_ack_ = 0;

  // The state of the current connection.
  std::optional<Rank> connection_;
  bool has_sent_open_ = false, is_open_ = false, may_send_ = false;
  bool has_stamped_ = false;          // the stamp of message next_ was sent
  std::optional<FrameHeader> stamp_;  // announces the next incoming message
  std::uint64_t position_ = 0;        // the bytes received on this connection
  bool seems_stuck_ = false;
};

// Wraps a wire so that its peers are sessions. A server also accepts peers that open none.
std::unique_ptr<Wire> with_sessions(std::unique_ptr<Wire> wire, const ZmqLimits& limits, bool has_keys);

}  // namespace gossamer
