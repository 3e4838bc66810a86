// The first server's connection to the second one, for privacy.secure_aggregation = two_servers.
#pragma once

#include <functional>

#include "core/options.h"
#include "core/result.h"
#include "privacy/secure_sum/bytes.h"

namespace gossamer {

// Sends the question of FirstServer::close(), and waits for the answer. Returns a fault after a refusal or a
// request to stop. Throws RunError if the second server is silent for client.server_timeout_s, and
// ConfigError if it does not admit this server's key. Not thread-safe.
using SecondServerLink = std::function<Result<secure_sum::Bytes>(secure_sum::ByteSpan question)>;

// Returns the link, which connects on first use; empty unless the run has two servers. Without server.second
// a stand-in in this process answers. Throws ConfigError and FileError.
SecondServerLink second_server_link(const Options& options, std::function<bool()> stop_requested = {});

}  // namespace gossamer
