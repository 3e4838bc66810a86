#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "comms/web/relay.h"
#include "comms/zmq_socket.h"

namespace gossamer {

// Returns the address for a listening socket: of a host's name, the first one that this machine has.
ZmqAddress bindable(const ZmqAddress& address);

// Connects once, and returns why no ZeroMQ server answers there, with the remedy. Not set if one does, or
// if the address is not numeric. Takes up to 1.5 s.
std::optional<LinkFailure> find_obstacle(const ZmqAddress& address);

// The addresses to which a client's socket connects: each one of a name in turn, or that of its relay.
class ZmqRoute {
 public:
  // Throws like make_zmq_client().
  explicit ZmqRoute(const ZmqClientSettings& settings);

  // For people.
  const std::string& server() const noexcept { return server_; }
  // If so, next() may wait for a name server.
  bool has_name() const noexcept { return !name_.empty(); }

  bool has_relay() const noexcept { return relay_ != nullptr; }

  // Not set if the name is unknown.
  std::optional<ZmqAddress> next();
  bool has_untried() const noexcept { return !untried_.empty(); }
  // This address has led to the server, and is the next one too.
  void keep(const ZmqAddress& address) { untried_ = {address}; }
  // Why the last attempt has failed before libzmq had a part in it; once.
  std::optional<LinkFailure> take_failure();

 private:
  std::unique_ptr<Relay> relay_;
  ZmqAddress address_;
  std::string server_, name_;
  std::deque<ZmqAddress> untried_;
  bool is_unknown_ = false;
};

}  // namespace gossamer
