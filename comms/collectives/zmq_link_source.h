#pragma once

#include "comms/collectives/link_source.h"
#include "comms/collectives/zmq_link.h"

namespace gossamer {

// Each link has a ZmqEndpoint of its own, and listen() throws as that does. connect() waits for
// settings.heartbeat_timeout at most. `wrap` gets each link before the caller does.
std::unique_ptr<LinkSource> make_zmq_link_source(
    ZmqLinkSettings settings, std::function<std::unique_ptr<Link>(std::unique_ptr<Link>)> wrap);

}  // namespace gossamer
