#pragma once

#include "core/error.h"

namespace gossamer {

// The run has failed elsewhere, and its root says why to everybody. Under mpirun it does so for all ranks.
class RunEnded : public RunError {
 public:
  using RunError::RunError;
};

}  // namespace gossamer
