#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "comms/zmq_transport.h"
#include "engine/run_setup.h"

namespace gossamer {

class UpdateStore;

// The time-out in seconds that this key gives, cut to a length that a clock can count to.
std::chrono::duration<double> patience(const Options& options, const std::string& key);

// Returns true once `stop_requested` has been true for `grace`. For a process that normally hears of the end
// from another one, which is asked to stop at the same time.
std::function<bool()> after_grace(std::function<bool()> stop_requested, std::chrono::seconds grace);

// The longest payload that a peer of this run may send. Requires `setup.initial`.
std::uint64_t max_payload_bytes(const RunSetup& setup);

// Both ends of a connection agree on how long a frame may be and how long silence may last.
ZmqLimits zmq_limits(const Options& options, std::uint64_t max_payload);
ZmqLimits zmq_limits(const RunSetup& setup);

// Throws ConfigError if `listen`, an address that `whom` are told, names no single network.
void check_reachable(const std::string& key, const std::string& listen, const std::string& whom);

// Raises this process's limit of open files as far as it may, since each connection is one. Warns if that is
// too little.
void allow_connections(std::int64_t connections);

// For the updates that wait at a server of this run. Requires `setup.initial`.
std::shared_ptr<UpdateStore> make_update_store(const RunSetup& setup);

}  // namespace gossamer
