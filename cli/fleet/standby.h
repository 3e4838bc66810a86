#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "comms/codec.h"
#include "comms/zmq/zmq_transport.h"

// The state that a client with client.standby keeps while it waits for its first model without libtorch. Its
// hello describes the model, which takes libtorch to build, and libtorch cannot be unloaded. So the client
// starts as usual, saves this state, and executes itself again. The new process registers, and loads libtorch
// when the server has work.
namespace gossamer {

struct StandbyOrder {
  ZmqClientSettings connection;
  ClientId client = kUnassignedClient;
  Hello hello;
  std::chrono::seconds patience{};
  int verbosity = 0;
  bool timestamps = false;
  std::string description{};  // the run's description, encoded, so that the client need not ask again
};

// The connection of a client whose wait is over.
struct Wakeup {
  std::unique_ptr<Transport> transport;
  ClientId client;
  std::uint64_t attempt;
  std::vector<Message> messages;  // received, and not yet answered
  std::string description{};      // from StandbyOrder::description
};

// The state that the launcher executable passes to the program library that it loads.
struct Standby {
  char** argv = nullptr;
  std::optional<Wakeup> wakeup;  // set after the wait; its transport is taken once
};

// Replaces this process with one that waits in standby. Stop signals must be blocked. Throws RunError.
[[noreturn]] void enter_standby(const StandbyOrder& order, char** argv);
// Waits for the first frame that needs the full program, or for a stop signal, which stays pending. Returns
// nothing at once unless enter_standby() has started this process. Throws as the transport does, and RunError
// for a silent server.
std::optional<Wakeup> wait_in_standby();

}  // namespace gossamer
