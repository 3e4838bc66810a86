#pragma once

#include <algorithm>
#include <array>
#include <cmath>

#include "core/notes/notes.h"

namespace gossamer {

// What an aggregator says of what is below it, so that the root's metrics are of all the tree.
// Whole numbers.
struct SubtreeReport {
  static constexpr NoteKind kKind = NoteKind::subtree;

  double clients = 0;  // updates of clients that went into this one
  double dropped = 0;
  double rejected = 0;
  double bytes_up = 0;  // over the links below
  double bytes_down = 0;

  bool is_sane() const {
    constexpr double kMost = 0x1p53;
    return std::ranges::all_of(std::array{clients, dropped, rejected, bytes_up, bytes_down},
                               [](double x) { return x >= 0 && x <= kMost && x == std::floor(x); });
  }
  bool operator==(const SubtreeReport&) const = default;
};

}  // namespace gossamer
