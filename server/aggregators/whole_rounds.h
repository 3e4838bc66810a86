#pragma once

#include <vector>

#include "server/aggregators/ranged_rounds.h"

namespace gossamer {

// An aggregator that gets all of a round's updates at once: range by range if it is elementwise, and
// otherwise whole, which takes the memory of one model per update.
class WholeRounds : public RangedRounds {
 private:
  // Combines at least one update, and writes all of `result`.
  virtual void combine(RoundUpdates updates, std::span<float> result) = 0;
  void combine_ranges(std::span<float> result) final;
};

}  // namespace gossamer
