// The first server's way to the second one of privacy.secure_aggregation = two_servers.
#pragma once

#include <functional>

#include "core/options.h"
#include "core/result.h"
#include "privacy/secure_sum/bytes.h"

namespace gossamer {

// Takes the question of FirstServer::close(), and waits for the answer. A refusal is a fault, and so is a
// request to stop. Throws RunError if the second server is silent for client.server_timeout_s, and
// ConfigError if it does not admit this server's key. One thread.
using SecondLink = std::function<Result<secure_sum::Bytes>(secure_sum::ByteSpan question)>;

// Empty unless the run has two servers. Without server.second a stand-in in this process answers. Connects
// with the first question. Throws ConfigError and FileError.
SecondLink second_link(const Options& options, std::function<bool()> stop_requested = {});

}  // namespace gossamer
