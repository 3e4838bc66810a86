#pragma once

#include <optional>
#include <string>

#include "comms/topologies/topology.h"

// Questions about routes that a user has written.
namespace gossamer {

// Tries all sums and the gather in this process, for up to 256 ranks. Returns what is wrong, if anything.
std::optional<std::string> fault_of_routes(const Topology& topology, int world_size);

// Whether the first half of the stages adds each chunk up at one rank, and the second only passes it on.
bool reduces_then_copies(const Topology& topology, int world_size);

}  // namespace gossamer
