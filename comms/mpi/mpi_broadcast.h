#pragma once

#include <cstddef>
#include <span>

#include "comms/mpi/mpi_transport.h"

namespace gossamer {

// Broadcasts rank 0's bytes. Every rank of the job must call it with the same length. Sleeps while it waits.
// Throws TransportError.
void broadcast_bytes(const MpiSession& session, std::span<std::byte> bytes);

}  // namespace gossamer
