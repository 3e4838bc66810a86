#pragma once

#include <optional>

#include "comms/web/relay.h"
#include "comms/zmq_transport.h"

namespace gossamer {

// Tries each LinkStep in turn, and sends no frame. Throws like make_zmq_client().
std::optional<LinkFailure> try_link(const ZmqClientSettings& settings);

}  // namespace gossamer
