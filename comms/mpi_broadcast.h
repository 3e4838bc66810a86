#pragma once

#include <cstddef>
#include <span>

#include "comms/mpi_transport.h"

namespace gossamer {

// Every rank of the job calls this with as many bytes, and gets those of rank 0. Sleeps while it waits.
// Throws TransportError.
void broadcast_bytes(const MpiSession& session, std::span<std::byte> bytes);

}  // namespace gossamer
