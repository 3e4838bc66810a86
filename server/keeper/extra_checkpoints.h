#pragma once

#include <algorithm>
#include <utility>

#include "core/types.h"

namespace gossamer {

// When a job that may be killed saves between the rounds of its schedule: at most once per second, and within
// 5% of its time. No clock; not thread-safe.
class ExtraCheckpoints {
 public:
  explicit ExtraCheckpoints(Seconds now) : saved_at_(now), now_(now) {}

  void round_ended(Seconds now) { round_s_ = now - std::exchange(now_, now); }
  // For every checkpoint, after its round_ended().
  void saved(Round round, Seconds now) {
    round_ = round;
    cost_s_ = now - now_;
    saved_at_ = now_ = now;
  }
  // Time that was spent elsewhere. It counts if the last checkpoint is of that round.
  void add_cost(Round round, Seconds cost) { cost_s_ += round == round_ ? cost : 0; }

  bool is_due() const { return now_ - saved_at_ >= pause(); }
  // Returns whether one will be due after each round, if they last as long as the last one.
  bool are_rounds_long() const { return round_s_ >= pause(); }

 private:
  static constexpr Seconds kLeastPause = 1;
  static constexpr double kMostShare = 0.05;

  Seconds pause() const { return std::max(kLeastPause, cost_s_ / kMostShare); }

  Round round_ = 0;
  Seconds saved_at_, now_;
  Seconds round_s_ = 0, cost_s_ = 0;
};

}  // namespace gossamer
