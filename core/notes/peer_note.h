#pragma once

#include <cstdint>

#include "core/notes/notes.h"

namespace gossamer {

// How a peer's round of training went. It is part of its report, unless both fields are 0.
struct PeerNote {
  static constexpr NoteKind kKind = NoteKind::peer;

  std::uint32_t staleness = 0;      // changes of the peer's model that this training did not see
  std::uint32_t stopped_early = 0;  // 1 if it was late among backup workers, and left out steps

  bool is_sane() const { return stopped_early <= 1; }
};

}  // namespace gossamer
