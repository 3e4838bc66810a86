#pragma once

#include <vector>

#include "server/aggregators/ranged_rounds.h"

namespace gossamer {

// An aggregator that gets a round's updates at once: range by range if it is elementwise, and otherwise
// whole, for which its memory is their number times the model's floats.
class WholeRounds : public RangedRounds {
 private:
  // At least one update; writes the whole result.
  virtual void combine(RoundUpdates updates, std::span<float> result) = 0;
  void combine_ranges(std::span<float> result) final;
};

}  // namespace gossamer
