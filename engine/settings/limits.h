#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "comms/zmq/zmq_transport.h"
#include "engine/run_setup.h"

namespace gossamer {

class UpdateStore;

// Returns the timeout of the setting `key`, in seconds, clamped so that a clock cannot overflow.
std::chrono::duration<double> patience(const Options& options, const std::string& key);

// Returns a predicate that is true once `stop_requested` has been true for `grace`. It suits a process that
// normally learns of the end from another process, which is asked to stop at the same time.
std::function<bool()> after_grace(std::function<bool()> stop_requested, std::chrono::seconds grace);

// Returns the longest payload that a process of this run may send. Requires `setup.initial`.
std::uint64_t max_payload_bytes(const RunSetup& setup);

// These return the limits on frame length and silence, which are equal at both ends of a connection.
ZmqLimits zmq_limits(const Options& options, std::uint64_t max_payload);
ZmqLimits zmq_limits(const RunSetup& setup);

// Throws ConfigError if `listen`, which is announced to `whom`, is a wildcard address such as 0.0.0.0.
void check_reachable(const std::string& key, const std::string& listen, const std::string& whom);

// Raises this process's limit of open files as far as allowed, since each connection and each file of a data
// set needs one. Warns if the limit is still too low for `connections`.
void raise_open_file_limit(std::int64_t connections);

// Returns the store for the updates that wait at a server of this run. Requires `setup.initial`.
std::shared_ptr<UpdateStore> make_update_store(const RunSetup& setup);

}  // namespace gossamer
