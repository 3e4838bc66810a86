#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <utility>

#include "comms/transport.h"

namespace gossamer {

using namespace std::chrono_literals;

inline Transport::Clock::time_point in(std::chrono::milliseconds time) {
  return Transport::Clock::now() + time;
}
// Long enough for a loaded machine; a test that waits for it has failed.
inline Transport::Clock::time_point soon() { return in(30s); }

// The next message or fault, without the signs of life that a connection sends on a slow machine.
inline Result<Message> next_item(Transport& transport) {
  const auto deadline = soon();
  for (;;) {
    auto result = transport.receive(deadline);
    if (!result) return result;
    const FrameHeader& header = result.value().frame.header;
    if (header.type != FrameType::heartbeat || header.client != 0) return result;
  }
}

// The next message; a fault fails the test and gives nothing.
inline std::optional<Message> expect_message(Transport& transport) {
  auto result = next_item(transport);
  if (!result) {
    ADD_FAILURE() << result.fault().reason;
    return std::nullopt;
  }
  return std::move(result).value();
}

inline void expect_sent(Transport& transport, Rank to, const Frame& frame) {
  const auto sent = transport.send(to, frame);
  EXPECT_TRUE(sent.ok()) << sent.fault().reason;
}

}  // namespace gossamer
