#include "pipeline/schedule.h"

#include <algorithm>

namespace gossamer {

std::vector<StageStep> steps_between_flushes(Schedule schedule, std::int64_t stage, std::int64_t stages,
                                             std::int64_t micro_batches) {
  const std::int64_t in_flight = schedule == Schedule::gpipe ? micro_batches : stages - stage;
  std::vector<StageStep> steps;
  std::int64_t next = 0;
  for (std::int64_t oldest = 0; oldest < micro_batches; ++oldest) {
    for (; next < std::min(micro_batches, oldest + in_flight); ++next)
      steps.push_back({StageStep::Kind::forward, next});
    steps.push_back({StageStep::Kind::backward, oldest});
    if (schedule == Schedule::pipedream || oldest + 1 == micro_batches)
      steps.push_back({StageStep::Kind::update, oldest});
  }
  return steps;
}

std::vector<std::int64_t> micro_batch_sizes(std::int64_t examples, std::int64_t wanted,
                                            std::int64_t smallest) {
  const std::int64_t fewest = (examples + kLargestMicroBatch - 1) / kLargestMicroBatch;
  const std::int64_t count = std::max(fewest, std::min(wanted, examples / smallest));
  std::vector<std::int64_t> sizes;
  sizes.reserve(static_cast<std::size_t>(count));
  for (std::int64_t i = 0; i < count; ++i) sizes.push_back(examples / count + (i < examples % count ? 1 : 0));
  return sizes;
}

}  // namespace gossamer
