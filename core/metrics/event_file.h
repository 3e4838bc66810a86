#pragma once

#include <filesystem>
#include <optional>

#include "core/files.h"

namespace gossamer {

struct RoundMetrics;
class RunFolder;

// Writes the numbers of a run's metrics.jsonl as TensorBoard scalars, with the round as their step. Not
// thread-safe; throws RunError if the file cannot be written.
class EventFile {
 public:
  // Discards the events of an earlier process, whose last rounds may be trained again. If `wanted`, starts a
  // new event file with the rounds that metrics.jsonl holds now.
  void open(const RunFolder& folder, bool wanted);
  // Appends a round's metrics if a file is open.
  void add(const RoundMetrics& metrics);

 private:
  std::optional<AppendFile> file_;
  double origin_ = 0;  // Unix time at wall_s = 0
};

}  // namespace gossamer
