#include "comms/mpi_broadcast.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include "comms/mpi_communicator.h"

namespace gossamer {

void broadcast_bytes(const MpiSession&, std::span<std::byte> bytes) {
  // The barrier is the long wait, which a blocking call would spend spinning.
  MPI_Request request = MPI_REQUEST_NULL;
  check_mpi(MPI_Ibarrier(MPI_COMM_WORLD, &request), "MPI_Ibarrier");
  for (int done = 0;; std::this_thread::sleep_for(std::chrono::milliseconds(1))) {
    check_mpi(MPI_Test(&request, &done, MPI_STATUS_IGNORE), "MPI_Test");
    if (done != 0) break;
  }
  while (!bytes.empty()) {
    const std::size_t size = std::min(bytes.size(), kMpiChunkBytes);
    check_mpi(MPI_Bcast(bytes.data(), static_cast<int>(size), MPI_BYTE, 0, MPI_COMM_WORLD), "MPI_Bcast");
    bytes = bytes.subspan(size);
  }
}

}  // namespace gossamer
