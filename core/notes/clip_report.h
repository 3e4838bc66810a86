#pragma once

#include "core/notes/notes.h"

namespace gossamer {

// What a client says of the round's clip norm (privacy.clipping = adaptive).
struct ClipReport {
  static constexpr NoteKind kKind = NoteKind::clip;

  double within = 0;  // 1 if its update was no longer than that before it was clipped, else 0

  bool is_sane() const { return within == 0 || within == 1; }
  bool operator==(const ClipReport&) const = default;
};

}  // namespace gossamer
