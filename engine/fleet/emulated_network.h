#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "comms/collectives/link.h"
#include "comms/device_waits.h"
#include "comms/transport.h"
#include "core/options.h"

namespace gossamer {

// What connects this process with others, as far away as network.emulated_latency_ms says.
std::unique_ptr<Transport> at_a_distance(const Options& options, std::unique_ptr<Transport> transport);
std::unique_ptr<Link> at_a_distance(const Options& options, std::unique_ptr<Link> link);

using ExamplesOfClients = std::function<std::int64_t(ClientId)>;

// The results of these three are empty without devices.emulated. They throw FileError for an invalid trace.
// The waits of a server's clients.
std::shared_ptr<DeviceWaits> waits_of_devices(const Options& options, ExamplesOfClients examples);
// How long a peer's round of training lasts.
std::function<Seconds(ClientId, Round)> training_of_devices(const Options& options,
                                                            ExamplesOfClients examples);
// How long a client that is asked at this time of the run stays away.
std::function<Seconds(ClientId, Seconds)> absence_of_devices(const Options& options);

}  // namespace gossamer
