#include "comms/joining/link_check.h"

#include "comms/security/curve_keys.h"
#include "comms/zmq/zmq_greeting.h"
#include "comms/zmq/zmq_route.h"

namespace gossamer {
namespace {

constexpr std::chrono::seconds kLinkStepTimeout{10};

std::optional<LinkFailure> try_key_handshake(zmq::context_t& context, const ZmqAddress& address,
                                             const ZmqClientKeys& keys) {
  zmq::socket_t socket(context, zmq::socket_type::dealer);
  ZmqMonitor monitor(
      context, socket,
      ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_HANDSHAKE_FAILED_AUTH | ZMQ_EVENT_DISCONNECTED);
  socket.set(zmq::sockopt::linger, 0);
  socket.set(zmq::sockopt::ipv6, address.ipv6);
  socket.set(zmq::sockopt::handshake_ivl, zmq_milliseconds(kLinkStepTimeout));
  use_keys(socket, keys);
  socket.connect(address.text);
  zmq::pollitem_t item{monitor.socket().handle(), 0, ZMQ_POLLIN, 0};
  zmq_poll(&item, 1, zmq_milliseconds(2 * kLinkStepTimeout));
  const int outcome = monitor.next().value_or(ZmqEvent{}).kind;
  if (outcome == ZMQ_EVENT_HANDSHAKE_SUCCEEDED) return std::nullopt;
  if (outcome != ZMQ_EVENT_HANDSHAKE_FAILED_AUTH)
    return LinkFailure{LinkStep::key,
                       "security.server_key is not this server's key; ask its operator for server.pub"};
  return LinkFailure{LinkStep::admission, "the server does not admit this site's public key, " +
                                              curve_pair_of(keys.secret_key).public_key +
                                              "; send its operator the line that gossamer enrol prints"};
}

}  // namespace

std::optional<LinkFailure> find_link_failure(const ZmqClientSettings& settings) {
  ZmqRoute route(settings);
  if (!settings.connect.starts_with("ipc://")) {
    const WebAddress server = parse_web_address("server.connect", settings.connect);
    if (auto failure = find_connection_failure(server, settings.tls.value_or(TlsFiles{}))) return failure;
  }
  zmq::context_t context;
  std::optional<ZmqAddress> address;
  std::optional<bool> has_keys;
  do {
    address = route.next_address();
    if (address) has_keys = server_has_keys(context, *address, kLinkStepTimeout);
  } while (!has_keys && route.has_untried_address());
  if (!address || !has_keys)
    return LinkFailure{LinkStep::server,
                       "no Gossamer server answers at " + settings.connect +
                           "; check the port, and use wss:// if a web server or an ingress is there"};
  if (*has_keys != settings.keys.has_value())
    return LinkFailure{LinkStep::key, key_mismatch_message(!*has_keys)};
  return settings.keys ? try_key_handshake(context, *address, *settings.keys) : std::nullopt;
}

}  // namespace gossamer
