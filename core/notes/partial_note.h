#pragma once

#include <cstdint>

#include "core/notes/notes.h"

namespace gossamer {

// Marks an update that has only some of the model's values (compression/partial_update.h).
struct PartialNote {
  static constexpr NoteKind kKind = NoteKind::partial;

  std::uint64_t values = 0;

  bool is_sane() const { return values > 0; }
};

}  // namespace gossamer
