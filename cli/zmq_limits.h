#pragma once

#include <algorithm>
#include <string>

#include "cli/federation.h"
#include "comms/zmq_transport.h"
#include "core/error.h"
#include "core/memory.h"

namespace gossamer {

// A time-out in seconds. Who means "never" writes more than a clock can count to.
inline std::chrono::duration<double> patience(const Options& options, const std::string& key) {
  constexpr double kLongest = 1e9;
  return std::chrono::duration<double>(std::min(options.real(key), kLongest));
}

// Both ends of a connection agree on how long a frame may be and how long silence may last.
inline ZmqLimits zmq_limits(const Federation& federation) {
  const auto timeout =
      std::chrono::ceil<std::chrono::milliseconds>(patience(federation.options, "server.client_timeout_s"));
  ZmqLimits limits;
  limits.max_payload_bytes = max_payload_bytes(federation);
  limits.incoming_bytes = usable_memory() / 2;
  limits.heartbeat_timeout = timeout;
  limits.heartbeat_interval = std::min<std::chrono::milliseconds>(timeout / 4, std::chrono::seconds(1));
  limits.crawl_timeout =
      std::chrono::ceil<std::chrono::milliseconds>(patience(federation.options, "server.crawl_timeout_s"));
  // A killed process looks like a broken connection, so it is missed this much later.
  limits.resume_timeout = std::min<std::chrono::milliseconds>(timeout / 4, std::chrono::seconds(10));
  return limits;
}

// An address to listen on that others are told.
inline void check_reachable(const std::string& key, const std::string& listen, const std::string& whom) {
  for (const char* everywhere : {"tcp://0.0.0.0:", "tcp://*:", "tcp://[::]:"}) {
    if (listen.starts_with(everywhere))
      throw ConfigError(key + " = " + listen + ": " + whom +
                        " are told this address; give that of one network, like tcp://10.0.0.5:*");
  }
}

}  // namespace gossamer
