#pragma once

#include "core/result.h"

namespace gossamer {

// Returns the fault that replaces the update of a client that skips a round but stays in the run.
inline Fault skipped() {
  return {FaultKind::timeout, "the client has skipped the round", -1, FailureCode::skipped};
}
inline bool is_skip(const Fault& fault) { return fault.code == FailureCode::skipped; }

}  // namespace gossamer
