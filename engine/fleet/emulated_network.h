#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "comms/collectives/link.h"
#include "comms/device_waits.h"
#include "comms/transport.h"
#include "core/options.h"

namespace gossamer {

// These wrap a transport or link so that it has the latency network.emulated_latency_ms.
std::unique_ptr<Transport> at_a_distance(const Options& options, std::unique_ptr<Transport> transport);
std::unique_ptr<Link> at_a_distance(const Options& options, std::unique_ptr<Link> link);

using ExampleCountOfClient = std::function<std::int64_t(ClientId)>;

// The next three functions return empty results without devices.emulated, and throw FileError for an invalid
// trace. This one returns the emulated delays of a server's clients.
std::shared_ptr<DeviceWaits> waits_of_devices(const Options& options, ExampleCountOfClient examples);
// Returns a function that gives the duration of a peer's training in a round.
std::function<Seconds(ClientId, Round)> training_of_devices(const Options& options,
                                                            ExampleCountOfClient examples);
// Returns a function that gives how long a client stays unavailable if it is asked at a time of the run.
std::function<Seconds(ClientId, Seconds)> absence_of_devices(const Options& options);

}  // namespace gossamer
