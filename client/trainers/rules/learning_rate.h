#pragma once

#include <functional>

#include "core/options.h"
#include "core/types.h"

namespace gossamer {

// client.lr from round to round: it rises during client.warmup_rounds and then follows client.lr_schedule.
// It depends on the round's number alone.
class LearningRate {
 public:
  explicit LearningRate(const Options& options);

  bool is_constant() const noexcept { return warmup_ == 0 && !curve_; }
  // Always above 0. `round`: as run.rounds counts, from 1 (TrainTask::round_of_schedules()).
  double at(Round round) const;

 private:
  double rate_;
  Round warmup_;
  std::function<double(double)> curve_;  // rounds since the warm-up -> factor; empty: 1
};

// client.lr_schedule, its keys and client.warmup_rounds.
void add_learning_rate_options(OptionSchema& schema);
// Fixes how many rounds a schedule has that ends with the run, since run.rounds may differ between processes
// and between the parts of a resumed run.
void settle_learning_rate(Options& options);

}  // namespace gossamer
