#pragma once

#include "core/notes/notes.h"

namespace gossamer {

// A process's report of how well it kept the pace of its emulated devices. Reports add up.
struct EmulationNote {
  static constexpr NoteKind kKind = NoteKind::emulation;

  double device_s = 0;  // seconds that the devices would have taken
  double late_s = 0;    // seconds that the process took beyond device_s

  bool is_sane() const { return device_s >= 0 && device_s <= 1e15 && late_s >= 0 && late_s <= 1e15; }
};

}  // namespace gossamer
