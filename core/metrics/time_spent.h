#pragma once

#include <array>
#include <cmath>
#include <cstdint>
#include <string>

#include "core/notes/notes.h"

namespace gossamer {

// Wall-clock seconds by activity. All time outside the other three activities counts as exchange.
struct TimeSpent {
  double train_s = 0, compress_s = 0, exchange_s = 0, evaluate_s = 0;

  double total() const noexcept { return train_s + compress_s + exchange_s + evaluate_s; }
  void add(const TimeSpent& other, double factor = 1) noexcept {
    train_s += factor * other.train_s;
    compress_s += factor * other.compress_s;
    exchange_s += factor * other.exchange_s;
    evaluate_s += factor * other.evaluate_s;
  }
  bool operator==(const TimeSpent&) const = default;
};

using Activity = double TimeSpent::*;

inline long percent_of(const TimeSpent& seconds, Activity activity) {
  return std::lround(100 * (seconds.*activity) / seconds.total());
}

struct ActivityName {
  Activity seconds;
  const char* field;  // the field's name in JSON
  const char* label;
};
inline constexpr std::array<ActivityName, 4> kActivities{
    {{&TimeSpent::train_s, "train_s", "training"},
     {&TimeSpent::compress_s, "compress_s", "compressing"},
     {&TimeSpent::exchange_s, "exchange_s", "exchanging or waiting"},
     {&TimeSpent::evaluate_s, "evaluate_s", "evaluating"}}};

// A process's seconds of work since its last note. The recorder derives waiting time from its own clock.
struct TimeNote {
  static constexpr NoteKind kKind = NoteKind::time;

  double train_s = 0, compress_s = 0, evaluate_s = 0;

  bool is_sane() const {
    const auto fits = [](double seconds) { return seconds >= 0 && seconds <= 1e9; };
    return fits(train_s) && fits(compress_s) && fits(evaluate_s);
  }
};

struct ProcessTimes {
  std::string name;  // "rank 2", "client 7" or "aggregator 0"
  TimeSpent seconds{};
  std::int64_t samples = 0;
  std::int64_t rounds = 0;       // rounds in which the process had to train
  std::int64_t slow_rounds = 0;  // rounds in which it was a straggler, or came too late

  bool operator==(const ProcessTimes&) const = default;
};

}  // namespace gossamer
