#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>

#include "comms/web/relay.h"
#include "comms/web/tunnel.h"

namespace gossamer {

// How a client reaches its server.
struct Route {
  // Throws like make_client_relay().
  Route(WebAddress address, const TlsFiles& files);

  WebAddress server;
  std::optional<Proxy> proxy;
  TlsContext tls;                 // null without TLS
  std::size_t first_address = 0;  // which of the name's addresses to try first: the next after a failure
};

// Opens the tunnel's WebSocket, and calls `done` once. `route` outlives the tunnel's operations.
void dial(Route& route, std::shared_ptr<Tunnel> tunnel, std::function<void(std::optional<LinkFailure>)> done);

}  // namespace gossamer
