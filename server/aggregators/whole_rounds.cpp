#include "server/aggregators/whole_rounds.h"

namespace gossamer {

void WholeRounds::combine_ranges(std::span<float> result) {
  for_each_range([&](std::size_t first,
                     RoundUpdates ranges) { combine(ranges, result.subspan(first, ranges[0].size())); },
                 traits().elementwise ? kRangeFloats : result.size());
}

}  // namespace gossamer
