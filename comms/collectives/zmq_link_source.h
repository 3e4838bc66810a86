#pragma once

#include "comms/collectives/link_source.h"
#include "comms/collectives/zmq_link.h"

namespace gossamer {

// Creates a source of ZeroMQ links. Each has its own ZmqEndpoint, whose exceptions listen() passes on.
// connect() waits at most settings.heartbeat_timeout. `wrap` gets each link before the caller does.
std::unique_ptr<LinkSource> make_zmq_link_source(
    ZmqLinkSettings settings, std::function<std::unique_ptr<Link>(std::unique_ptr<Link>)> wrap);

}  // namespace gossamer
