#pragma once

#include <optional>

namespace gossamer {

// The loss and its derivative along a line, at one step length.
struct LinePoint {
  double step = 0, loss = 0, slope = 0;
};

// Finds a step length that meets the strong Wolfe conditions, by bracketing and interpolation (Nocedal and
// Wright: Numerical optimization, 2006, section 3.5). Near a minimum float32 losses differ by less than their
// rounding while slopes still have digits, so there the slopes decide (Hager and Zhang: A new conjugate
// gradient method with guaranteed descent and an efficient line search, 2005).
class StepSearch {
 public:
  static constexpr int kMostTrials = 20;
  enum class Outcome { accepted, try_again, failed };

  // Requires slope < 0 and first_step > 0. `flatness`, 0 .. 1, is the share of the slope that may remain.
  StepSearch(double loss, double slope, double first_step, double flatness);

  // Returns the step length to try next.
  double step() const noexcept { return step_; }
  // Takes the loss and slope at step(). A non-finite loss means that the step was too long. After kMostTrials
  // the best step that lowered the loss is tried once more and accepted; without one the search has failed.
  Outcome report_trial(double loss, double slope);

 private:
  double longer_step(const LinePoint& before) const;
  double step_in_bracket() const;

  LinePoint origin_;
  double flatness_;
  double rounding_;  // a loss's rounding error
  double step_;
  int trials_ = 0;
  // The bracket around an acceptable step: the loss falls at low_, and rises or is too high at high_.
  LinePoint low_;
  std::optional<LinePoint> high_;
};

}  // namespace gossamer
