#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "comms/web/address.h"
#include "comms/web/tls_files.h"

// WebSocket around ZeroMQ's byte stream: a relay at each end talks TCP on loopback with libzmq.
namespace gossamer {

// The steps of a site's connection to the server, in their order.
enum class LinkStep : std::uint8_t { name, proxy, connection, tls, websocket, server, key, admission };

struct LinkFailure {
  LinkStep step;
  std::string reason;       // one line, with the remedy
  bool is_lasting = false;  // somebody has to change a setting or a certificate
};

// A relay with its own thread. The destructor gives open connections two seconds to deliver their last bytes.
class Relay {
 public:
  virtual ~Relay() = default;

  // Returns the address on which the relay listens, with the port that it has bound.
  virtual std::string endpoint() const = 0;
  virtual int listening_descriptor() const = 0;
  // Returns, once, why a client's last connection did not reach the server. Set before the connection closes.
  virtual std::optional<LinkFailure> take_failure() = 0;
};

// The three functions below throw ConfigError for an invalid proxy, and FileError for an invalid file.

// Creates a relay that listens on loopback, and carries each connection to the server.
std::unique_ptr<Relay> make_client_relay(const WebAddress& server, const TlsFiles& tls);
// Creates a relay that carries each WebSocket to this port on loopback. It ends a connection that has
// accepted no byte for `patience`. Throws TransportError if it cannot listen.
std::unique_ptr<Relay> make_server_relay(const WebAddress& listen, const TlsFiles& tls, std::uint16_t port,
                                         std::chrono::milliseconds patience);
// Connects once, as far as LinkStep::websocket. Returns the failure, if any.
std::optional<LinkFailure> find_connection_failure(const WebAddress& server, const TlsFiles& tls);

}  // namespace gossamer
