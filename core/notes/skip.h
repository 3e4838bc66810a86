#pragma once

#include "core/result.h"

namespace gossamer {

// In place of an update: the client has none in this round, and stays in the run.
inline Fault skipped() {
  return {FaultKind::timeout, "the client has skipped the round", -1, FailureCode::skipped};
}
inline bool is_skip(const Fault& fault) { return fault.code == FailureCode::skipped; }

}  // namespace gossamer
