#pragma once

#include "core/metrics/metrics.h"

namespace gossamer {

// A RunRecorder as a checkpoint stores it.
struct RecorderState {
  RunSummary totals;
  Round last_round = 0;
  Round last_evaluated = 0;
  std::int64_t samples = 0;
};

std::string to_json(const RecorderState& state);
// Parses the output of to_json(). Throws FileError on any other text.
RecorderState recorder_state_from_json(std::string_view json);

// Removes the rounds after `last` from a metrics.jsonl, if there is one, and returns the others. Throws like
// read_metrics().
std::vector<RoundMetrics> cut_metrics(const std::filesystem::path& path, Round last);

}  // namespace gossamer
