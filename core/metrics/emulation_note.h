#pragma once

#include "core/notes/notes.h"

namespace gossamer {

// From a process with devices.emulated: how well it has kept the pace of its devices. Notes add up.
struct EmulationNote {
  static constexpr NoteKind kKind = NoteKind::emulation;

  double device_s = 0;  // that the devices would have taken
  double late_s = 0;    // that the process took beyond that

  bool is_sane() const { return device_s >= 0 && device_s <= 1e15 && late_s >= 0 && late_s <= 1e15; }
};

}  // namespace gossamer
