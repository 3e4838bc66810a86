#pragma once

#include <map>
#include <string>

#include "core/checkpoint.h"
#include "core/metrics/metrics.h"
#include "core/update.h"

// What a strategy in any language is told, and what it keeps.
namespace gossamer {

// Returns a round's line of metrics.jsonl. In a private run it has only the round, epsilon and test metrics.
std::string record_for_strategy(const RoundMetrics& metrics, bool is_private);

// Returns an update's named metrics, and its training loss as "loss".
std::map<std::string, double> metrics_for_strategy(const UpdateInfo& info);

// A strategy after its last whole round.
struct StrategyState {
  std::string bytes{};
  bool has_ended_run = false;

  void save(CheckpointWriter& writer) const;
  void restore(const CheckpointReader& reader);
};

}  // namespace gossamer
