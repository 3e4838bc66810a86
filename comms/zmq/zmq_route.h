#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "comms/web/relay.h"
#include "comms/zmq/zmq_socket.h"

namespace gossamer {

// Returns the address for a listening socket. A host name becomes its first address on this machine.
ZmqAddress bindable_address(const ZmqAddress& address);

// Connects once, and returns why no ZeroMQ server answers there, with the remedy. Not set if one does, or
// if the address is not numeric. Takes up to 1.5 s.
std::optional<LinkFailure> probe_for_link_failure(const ZmqAddress& address);

// The addresses to which a client's socket connects: each of a host name's in turn, or its relay's.
class ZmqRoute {
 public:
  // Throws like make_zmq_client().
  explicit ZmqRoute(const ZmqClientSettings& settings);

  // Returns the server's address for messages.
  const std::string& server() const noexcept { return server_; }
  // Returns whether the server has a host name, so that next_address() may wait for DNS.
  bool has_host_name() const noexcept { return !name_.empty(); }

  bool has_relay() const noexcept { return relay_ != nullptr; }

  // Returns the next address to try; nothing if the host name is unknown.
  std::optional<ZmqAddress> next_address();
  bool has_untried_address() const noexcept { return !untried_.empty(); }
  // Makes an address that has reached the server the next one to try.
  void prefer_address(const ZmqAddress& address) { untried_ = {address}; }
  // Returns, once, why the last attempt failed outside libzmq: in DNS or in the relay.
  std::optional<LinkFailure> take_failure();

 private:
  std::unique_ptr<Relay> relay_;
  ZmqAddress address_;
  std::string server_, name_;
  std::deque<ZmqAddress> untried_;
  bool is_unknown_ = false;
};

}  // namespace gossamer
