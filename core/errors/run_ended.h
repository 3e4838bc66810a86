#pragma once

#include "core/error.h"

namespace gossamer {

// The run has failed in another process. The run's root reports the reason (under mpirun, for all ranks).
class RunEnded : public RunError {
 public:
  using RunError::RunError;
};

}  // namespace gossamer
