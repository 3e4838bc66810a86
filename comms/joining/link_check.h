#pragma once

#include <optional>

#include "comms/web/relay.h"
#include "comms/zmq/zmq_transport.h"

namespace gossamer {

// Tries each LinkStep without sending a frame, and returns the first failure. Throws like make_zmq_client().
std::optional<LinkFailure> find_link_failure(const ZmqClientSettings& settings);

}  // namespace gossamer
