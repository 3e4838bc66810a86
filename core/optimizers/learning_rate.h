#pragma once

#include <functional>

#include "core/options.h"
#include "core/types.h"

namespace gossamer {

// The learning rate schedule: client.lr ramps up during client.warmup_rounds and then follows
// client.lr_schedule. It depends only on the round's number.
class LearningRate {
 public:
  explicit LearningRate(const Options& options);

  bool is_constant() const noexcept { return warmup_ == 0 && !curve_; }
  // Returns the rate, always above 0. `round` is TrainTask::round_of_schedules(), which counts from 1.
  double at(Round round) const;

 private:
  double rate_;
  Round warmup_;
  std::function<double(double)> curve_;  // rounds since the warm-up -> factor; empty: 1
};

// Declares client.lr_schedule, the settings of each schedule, and client.warmup_rounds.
void add_learning_rate_options(OptionSchema& schema);

}  // namespace gossamer
