#pragma once

#include "core/notes/notes.h"

namespace gossamer {

// The local work behind an update of FedNova, whose weight is its number of examples divided by `steps`.
struct StepReport {
  static constexpr NoteKind kKind = NoteKind::steps;
  static constexpr double kMostSteps = 1e12;

  double steps = 1;  // local steps; with momentum, the sum of the gradients' coefficients

  bool is_sane() const { return steps >= 1 && steps <= kMostSteps; }
};

}  // namespace gossamer
