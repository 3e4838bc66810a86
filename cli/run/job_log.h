#pragma once

#include <functional>

#include "comms/mpi/mpi_transport.h"

namespace gossamer {

// Runs `work`, which all ranks of an MPI job call, without repeated log lines. Only rank 0 logs information.
// Another rank logs its warnings afterwards, unless rank 0 has had them too.
void log_once_per_job(const MpiSession& session, const std::function<void()>& work);

}  // namespace gossamer
