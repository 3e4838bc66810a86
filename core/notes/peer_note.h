#pragma once

#include <cstdint>

#include "core/notes/notes.h"

namespace gossamer {

// Details of a peer's round of training, sent with its report unless both fields are 0.
struct PeerNote {
  static constexpr NoteKind kKind = NoteKind::peer;

  std::uint32_t staleness = 0;      // changes of the peer's model that this training did not see
  std::uint32_t stopped_early = 0;  // 1 if the peer skipped steps as a straggler among backup workers

  bool is_sane() const { return stopped_early <= 1; }
};

}  // namespace gossamer
