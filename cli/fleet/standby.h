#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "comms/codec.h"
#include "comms/zmq_transport.h"

// client.standby: a client waits for its first model without libtorch. A hello describes the model, which
// takes libtorch to build, and libtorch cannot be unloaded. So the client starts as usual, writes down its
// hello, and executes itself again. The executable then registers, and loads the program when the server has
// work.
namespace gossamer {

struct StandbyOrder {
  ZmqClientSettings connection;
  ClientId client = kUnassignedClient;
  Hello hello;
  std::chrono::seconds patience{};
  int verbosity = 0;
  bool timestamps = false;
  std::string description{};  // encoded, so that the woken client need not ask again
};

// The connection of a client whose wait is over.
struct Wakeup {
  std::unique_ptr<Transport> transport;
  ClientId client;
  std::uint64_t attempt;
  std::vector<Message> messages;  // received and not answered
  std::string description{};      // the order's
};

// The executable's part of a start.
struct Standby {
  char** argv = nullptr;
  std::optional<Wakeup> wakeup;  // set after the wait; its transport is taken once
};

// Replaces this process. Stop signals have to be blocked. Throws RunError.
[[noreturn]] void enter_standby(const StandbyOrder& order, char** argv);
// Not set unless enter_standby() has started this process. Otherwise returns at the first frame that needs
// the program, or at a stop signal, which stays pending. Throws as the transport does, and RunError for a
// silent server.
std::optional<Wakeup> wait_in_standby();

}  // namespace gossamer
