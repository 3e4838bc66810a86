#include "comms/mpi/mpi_broadcast.h"

#include <algorithm>

#include "comms/mpi/mpi_watch.h"

namespace gossamer {

void broadcast_bytes(const MpiSession& session, std::span<std::byte> bytes) {
  // The barrier is the long wait, which a blocking call would spend spinning.
  session.watch().barrier();
  while (!bytes.empty()) {
    const std::size_t size = std::min(bytes.size(), kMpiChunkBytes);
    check_mpi(MPI_Bcast(bytes.data(), static_cast<int>(size), MPI_BYTE, 0, MPI_COMM_WORLD), "MPI_Bcast");
    bytes = bytes.subspan(size);
  }
}

}  // namespace gossamer
