#pragma once

#include <cstdint>
#include <vector>

// The order of a stage's work, as pure functions.
//
// Huang et al.: "GPipe: efficient training of giant neural networks using pipeline parallelism", NeurIPS
// 2019. Narayanan et al.: "PipeDream: generalized pipeline parallelism for DNN training", SOSP 2019, and
// "Memory-efficient pipeline-parallel DNN training", ICML 2021 (1F1B with a flush).
namespace gossamer {

enum class Schedule : std::uint8_t { gpipe, one_f_one_b, pipedream };

struct StageStep {
  enum class Kind : std::uint8_t { forward, backward, update };
  Kind kind;
  std::int64_t micro_batch;  // for an update, the last micro-batch whose gradient it uses

  bool operator==(const StageStep&) const = default;
};

// Returns the steps of `stage` (from 0) between two flushes. Gradients are added in the order of the
// micro-batches, so gpipe and 1f1b give the same bits.
std::vector<StageStep> steps_between_flushes(Schedule schedule, std::int64_t stage, std::int64_t stages,
                                             std::int64_t micro_batches);

inline constexpr std::int64_t kLargestMicroBatch = 1000;
// Returns the sizes of a batch's micro-batches, which differ by one at most. There are `wanted` of them;
// fewer if one would be below `smallest`, and more if one would be above kLargestMicroBatch.
std::vector<std::int64_t> micro_batch_sizes(std::int64_t examples, std::int64_t wanted,
                                            std::int64_t smallest);

}  // namespace gossamer
