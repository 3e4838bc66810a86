#pragma once

#include <functional>

#include "comms/mpi_transport.h"

namespace gossamer {

// All ranks of a job call this with the same work, and so would log the same lines. Only rank 0 logs its
// information. Another rank logs its warnings afterwards, unless rank 0 has had them too.
void log_once_per_job(const MpiSession& session, const std::function<void()>& work);

}  // namespace gossamer
