#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/checkpoint.h"
#include "core/types.h"

namespace gossamer {

// Chooses the compression method for a run's updates (compression.up = auto) by timing rounds with each.
// Pure: no I/O, no clock.
//
// Methods are tried in turn, shortest messages first, for a few rounds each (a lap). Those close to the best
// get up to two more laps, since rounds of a few milliseconds vary by more than methods differ. A method's
// residual keeps growing, the sparsest one's for a hundred rounds, so a trial only bounds how much it
// delivers. The cheapest method is therefore kept and watched until its delivery stops falling, and dropped
// for the next cheapest if it comes to cost more. A method's cost is its median seconds per round, times the
// factor by which training needs more rounds:
//   1 + drag (1 / delivered - 1).
// `delivered` is the share of the senders' squared norm that one message does not leave in the residual: the
// delta of a compressor in the theory of error feedback (Karimireddy, Rebjock, Stich, Jaggi: "Error feedback
// fixes SignSGD and other gradient compression schemes", ICML 2019), in which the share of rounds that is not
// due to noise grows as 1 / delta. `drag` is that share. A method whose rounds take longer than the best cost
// so far ends the first lap, since later methods send more. Those are tried if watching raises the best cost
// that high.
class MethodChoice {
 public:
  struct Settings {
    std::size_t methods = 1;  // the number of methods, at most kMost; a higher index sends less
    std::int64_t rounds = 5;  // rounds per method in a lap; at most kMost
    // Fits the extra rounds of one_bit and top_k at 1% on MNIST, and overstates those of sparser messages.
    double drag = 0.07;
  };
  static constexpr std::size_t kMost = 16;

  explicit MethodChoice(Settings settings);

  // Returns the method for the next round.
  std::size_t method() const noexcept { return method_; }
  // Returns whether the choice is final.
  bool settled() const noexcept { return settled_; }
  // Records a round with method(). `delivered` is the mean over its updates; not set if it had none.
  void observe(std::optional<double> delivered, Seconds duration);

  struct Estimate {
    Seconds seconds = 0;  // the median time of a round
    double slowdown = 1;  // the factor by which training needs more rounds
    bool tried = false;   // a trial has had at least one update
    double cost() const noexcept { return seconds * slowdown; }
  };
  const Estimate& estimate(std::size_t method) const { return estimates_.at(method); }
  // Returns a log line with the choice and the estimates.
  std::string describe(const std::vector<std::string>& names) const;

  void save(CheckpointWriter& writer) const;
  void restore(const CheckpointReader& reader);

 private:
  void end_trial();
  void end_lap();
  void watch_for_change(std::optional<double> delivered);
  // Resumes the first pass over the methods if the slow method that cut it short has become competitive, as
  // the chosen one's cost rose. Returns whether it did.
  bool resume_first_lap() noexcept;
  double slowdown_at(double delivered) const noexcept;
  // Returns the cheapest method tried; at equal cost, the one that compresses less.
  std::size_t cheapest_method() const noexcept;

  Settings settings_;
  std::size_t method_;
  std::size_t lap_ = 0;
  std::int64_t rounds_done_ = 0;  // rounds so far in the current trial or averaging window
  bool watched_ = false;          // the trials are over; method_ is in use, but may still be replaced
  bool settled_ = false;
  bool first_ = true;                // the next round is the run's first, too slow to be timed
  std::optional<double> delivered_;  // the last `delivered` observed in this trial
  // After the trials, method_'s Estimate::slowdown is averaged over windows of Settings::rounds rounds. These
  // are the sum and the number of values in the current window.
  double slowdown_sum_ = 0;
  std::int64_t slowdown_count_ = 0;
  double previous_slowdown_ = 0;              // the previous window's mean slowdown; 0: none
  std::vector<std::vector<Seconds>> rounds_;  // the round times of each method
  std::vector<Estimate> estimates_;
  std::vector<bool> is_in_lap_;  // whether each method is tried in this pass over the methods
};

}  // namespace gossamer
