#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include "comms/zmq_wire.h"

// A session outlives the connections that carry it, and delivers each message once and in order, although
// bits change or connections break (docs/internals/wire_format.md).
namespace gossamer {

// Heartbeats with one of these in `samples` belong to the session, and `round` counts the messages that their
// sender has received.
enum class SessionWord : std::uint8_t {
  none = 0,
  open = 1,     // first on each connection; `run_id`: the session; `sequence` 1: the server has known it
  stamp = 2,    // before each message; `sequence`: its number; `client`: its length; `elements`: a checksum
  receipt = 3,  // nothing but `round`
  close = 4,    // the session `run_id` is over, or unknown
  skipped = 5,  // never sent: stands for a message that the wire has dropped on purpose
};
SessionWord session_word(const FrameHeader& header) noexcept;
Frame encode_session_word(SessionWord word, std::uint64_t session = 0);

// One end of a session. The I/O thread's own; no clock.
class Session {
 public:
  Session(std::uint64_t id, bool has_keys) : id_(id), has_keys_(has_keys) {}

  std::uint64_t id() const noexcept { return id_; }
  // The wire's rank of the present connection.
  std::optional<Rank> connection() const noexcept { return connection_; }
  // Whether both ends have said `open` on it.
  bool is_open() const noexcept { return is_open_; }
  // Connections that were lost since something arrived.
  int breaks() const noexcept { return breaks_; }
  // Messages that the other end has not confirmed.
  std::size_t kept() const noexcept { return kept_.size(); }

  void attach(Rank connection);
  void detach();

  void add(Outgoing message) { kept_.push_back(std::move(message)); }
  // Returns whether everything that may leave has left.
  bool write(Wire& wire);
  // Heartbeats are not numbered, and are left out while messages wait.
  void write_heartbeat(Wire& wire, const Frame& heartbeat);

  // Returns whether the frame is for the caller. After a fault the connection is of no more use.
  Result<bool> hear(const Frame& frame);
  bool expects_message() const noexcept { return stamp_.has_value(); }
  // Returns whether libzmq waits for more bytes than the announced message has, at two calls in a row.
  // `bytes_read`: from the connection, since it was made.
  bool is_stuck(std::uint64_t bytes_read);

  // Bytes of the session's own frames and of repeated messages, since the last call.
  std::uint64_t take_own_bytes() noexcept;

 private:
  std::uint64_t length_on_wire(const Frame& frame) const noexcept;
  std::uint64_t checksum(const Frame& frame) const noexcept;
  bool say(Wire& wire, Frame word);
  bool confirm(Round received);
  Result<bool> hear_open(const FrameHeader& open);
  Result<bool> hear_stamped(const Frame& frame);

  std::uint64_t id_;
  bool has_keys_;
  bool was_open_ = false;
  int breaks_ = 0;
  std::uint64_t own_bytes_ = 0;

  // Numbers of messages. Out: first_ <= next_ <= written_. In: beaten_ and told_ <= received_.
  std::deque<Outgoing> kept_;
  std::uint64_t first_ = 0, next_ = 0, written_ = 0;
  std::uint64_t received_ = 0, told_ = 0, beaten_ = 0;

  // The present connection.
  std::optional<Rank> connection_;
  bool has_said_open_ = false, is_open_ = false, may_send_ = false;
  bool has_stamped_ = false;          // message next_
  std::optional<FrameHeader> stamp_;  // announces the next incoming message
  std::uint64_t position_ = 0;        // bytes of all that has come in
  bool seems_stuck_ = false;
};

// Wires whose peers are sessions. A server also hears peers that open none.
std::unique_ptr<Wire> with_sessions(std::unique_ptr<Wire> wire, const ZmqLimits& limits, bool has_keys);

}  // namespace gossamer
