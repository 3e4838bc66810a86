#pragma once

#include <chrono>
#include <utility>

#include "core/metrics/time_spent.h"
#include "core/options.h"

namespace gossamer {

// Divides a thread's time among its activities. Not thread-safe.
class Stopwatch {
 public:
  explicit Stopwatch(const Options& options);

  // Starts timing `activity`, and returns the previous activity.
  Activity switch_to(Activity activity);
  // Adds a TimeNote with the times since the last call, unless this run's times must stay at the client.
  void add_time_note(Notes& notes);

  // Times an activity for one scope, and then resumes the previous activity. `watch` may be null.
  class During {
   public:
    During(Stopwatch* watch, Activity activity)
        : watch_(watch), before_(watch != nullptr ? watch->switch_to(activity) : activity) {}
    ~During() {
      if (watch_ != nullptr) watch_->switch_to(before_);
    }
    During(const During&) = delete;
    During& operator=(const During&) = delete;

   private:
    Stopwatch* watch_;
    Activity before_;
  };

 private:
  using Clock = std::chrono::steady_clock;

  bool reports_, compresses_;
  Activity activity_ = &TimeSpent::exchange_s;
  Clock::time_point since_ = Clock::now();
  TimeSpent spent_;
};

}  // namespace gossamer
