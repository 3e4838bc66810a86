#pragma once

#include <algorithm>
#include <chrono>
#include <limits>
#include <optional>
#include <string>
#include <vector>
#include <zmq.hpp>

#include "comms/zmq/zmq_transport.h"

// What the files that use ZeroMQ sockets share. Used by them only.
namespace gossamer {

struct ZmqAddress {
  std::string text;
  bool loopback = false;
  bool ipv6 = false;
};

// Accepts tcp://HOST:PORT (PORT may be *) and ipc://PATH. `key` is the configuration key to name in an error.
// Throws ConfigError.
ZmqAddress parse_zmq_address(const std::string& key, const std::string& text);

// What parse_zmq_address() accepts, for messages.
inline constexpr std::string_view kZmqAddresses =
    "an address like tcp://127.0.0.1:5555 or ipc:///run/gossamer is expected";

// For options of sockets, which are an int of milliseconds: who means "never" gives more than that holds.
inline int zmq_milliseconds(std::chrono::milliseconds time) {
  return static_cast<int>(
      std::min<std::chrono::milliseconds::rep>(time.count(), std::numeric_limits<int>::max()));
}

// Before the socket binds or connects. A server's also needs a ZapHandler in its context.
void use_keys(zmq::socket_t& socket, const ZmqServerKeys& keys);
void use_keys(zmq::socket_t& socket, const ZmqClientKeys& keys);
// ZMQ_MAXMSGSIZE for messages of so many bytes, to which encryption adds.
std::int64_t message_limit(std::uint64_t bytes, bool has_keys);

// The next part of a message whose first part is here. Throws TransportError.
void receive_zmq_part(zmq::socket_t& socket, zmq::message_t& part);

struct ZmqEvent {
  int kind = 0;
  int fd = -1;  // of a failed handshake: the reason, ZMQ_PROTOCOL_ERROR_...
};

// libzmq's own account of a socket's connections, in the order in which they came and went. One a context.
class ZmqMonitor {
 public:
  ZmqMonitor(zmq::context_t& context, zmq::socket_t& watched, int kinds);
  // For the next one of a context: the last one's address may still be in use.
  ZmqMonitor(zmq::context_t& context, zmq::socket_t& watched, int kinds, std::uint64_t number);
  ~ZmqMonitor();
  ZmqMonitor(const ZmqMonitor&) = delete;
  ZmqMonitor& operator=(const ZmqMonitor&) = delete;

  // Binds the watched socket, once. A fork of this process closes its copy of the listening socket, or the
  // address would stay in use as long as a data loader's worker lives. Throws zmq::error_t.
  void bind(const std::string& address);
  // The same for a further listening socket, which outlives this.
  void close_in_forks(int listener);

  std::optional<ZmqEvent> next();
  zmq::socket_t& socket() noexcept { return socket_; }

 private:
  zmq::socket_t& watched_;
  zmq::socket_t socket_;
  std::vector<int> listeners_;
};

}  // namespace gossamer
