#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "core/types.h"

namespace gossamer {

// Rate-limits the unscheduled checkpoints of a job that may be killed: at most one per second, and at most 5%
// of its time. No clock; not thread-safe.
class ExtraCheckpoints {
 public:
  static constexpr double kBytesPerSecond = 3e8;  // assumed of a disk that has not been timed

  explicit ExtraCheckpoints(Seconds now) : saved_at_(now), now_(now) {}

  void round_ended(Seconds now) { round_s_ = now - std::exchange(now_, now); }
  // Notes any checkpoint, scheduled or not. Call it after round_ended().
  void saved(Round round, Seconds now) {
    round_ = round;
    cost_s_ = now - now_;
    saved_at_ = now_ = now;
  }
  // Estimates the cost from a checkpoint's size, until one has been timed.
  void expect_bytes(std::uint64_t bytes) {
    if (round_ == 0) cost_s_ = static_cast<double>(bytes) / kBytesPerSecond;
  }
  // Adds other processes' time to the cost of the last checkpoint, if that is of `round`.
  void add_cost(Round round, Seconds cost) { cost_s_ += round == round_ ? cost : 0; }

  bool is_due() const { return now_ - saved_at_ >= min_interval(); }
  // Returns whether a checkpoint will be due after each round, if rounds keep their last length.
  bool is_due_every_round() const { return round_s_ >= min_interval(); }

 private:
  static constexpr Seconds kLeastPause = 1;
  static constexpr double kMostShare = 0.05;

  Seconds min_interval() const { return std::max(kLeastPause, cost_s_ / kMostShare); }

  Round round_ = 0;
  Seconds saved_at_, now_;
  Seconds round_s_ = 0, cost_s_ = 0;
};

}  // namespace gossamer
