#pragma once

#include <optional>
#include <string>

#include "comms/topologies/topology.h"

// Checks of the routes of a user's topology.
namespace gossamer {

// Runs all all-reduces and the gather in this process, for up to 256 ranks. Returns any error found.
std::optional<std::string> fault_of_routes(const Topology& topology, int world_size);

// Returns whether the first half of the stages sums each chunk at one rank, and the second only forwards it.
bool reduces_then_copies(const Topology& topology, int world_size);

}  // namespace gossamer
