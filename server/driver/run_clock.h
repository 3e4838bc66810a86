#pragma once

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "core/types.h"

namespace gossamer {

// A run's wall-clock time, including that of its earlier processes, and its one pending deadline.
class RunClock {
 public:
  using Clock = std::chrono::steady_clock;

  Seconds now() const {
    return paused_ ? offset_ : offset_ + std::chrono::duration<double>(Clock::now() - start_).count();
  }
  // Restarts the clock from the largest `at` that was ever given.
  void restart(Seconds at = 0) {
    offset_ = std::max(offset_, at);
    start_ = Clock::now();
  }
  // Holds the clock at the time of restart() until resume().
  void pause() noexcept { paused_ = true; }
  void resume() {
    if (std::exchange(paused_, false)) restart();
  }

  void set_deadline(Round round, Seconds at) { deadline_ = {round, at}; }
  void clear_deadline() noexcept { deadline_.reset(); }
  // Moves a pending deadline to `length` seconds from now.
  void renew_deadline(Seconds length) {
    if (deadline_) deadline_->second = now() + length;
  }
  // Returns the round of a deadline that has passed, once.
  std::optional<Round> take_passed_deadline() {
    if (!deadline_ || now() < deadline_->second) return std::nullopt;
    return std::exchange(deadline_, std::nullopt)->first;
  }
  // Returns when to wake: after `longest`, or at an earlier deadline. `longest` also keeps a distant deadline
  // from overflowing the clock.
  Clock::time_point wake(std::chrono::duration<double> longest) const {
    if (deadline_) longest = std::min(longest, std::chrono::duration<double>(deadline_->second - now()));
    return Clock::now() + std::chrono::ceil<Clock::duration>(longest);
  }

 private:
  Clock::time_point start_ = Clock::now();
  Seconds offset_ = 0;
  bool paused_ = false;
  std::optional<std::pair<Round, Seconds>> deadline_;
};

}  // namespace gossamer
