#include "server/optimizers/step_search.h"

#include <algorithm>
#include <cmath>

namespace gossamer {
namespace {

constexpr double kLeastDecrease = 1e-4;  // as a share of the decrease that the first slope promises
constexpr double kLossRounding = 1e-6;   // relative; some units in the last place of a float32

// Returns the step at which the line through both slopes is 0.
double secant_step(const LinePoint& a, const LinePoint& b) {
  return a.step - a.slope * (b.step - a.step) / (b.slope - a.slope);
}

// Returns the minimum of the cubic through both losses and slopes; NaN if none. Requires a.step < b.step.
double cubic_step(const LinePoint& a, const LinePoint& b) {
  const double d1 = a.slope + b.slope - 3 * (b.loss - a.loss) / (b.step - a.step);
  const double d2 = std::sqrt(d1 * d1 - a.slope * b.slope);
  return b.step - (b.step - a.step) * (b.slope + d2 - d1) / (b.slope - a.slope + 2 * d2);
}

}  // namespace

StepSearch::StepSearch(double loss, double slope, double first_step, double flatness)
    : origin_{0, loss, slope},
      flatness_(flatness),
      rounding_(kLossRounding * std::abs(loss)),
      step_(first_step),
      low_(origin_) {}

StepSearch::Outcome StepSearch::report_trial(double loss, double slope) {
  const bool is_low = std::isfinite(loss) && std::isfinite(slope) &&
                      loss <= origin_.loss + kLeastDecrease * step_ * origin_.slope + rounding_;
  if (++trials_ > kMostTrials) return is_low ? Outcome::accepted : Outcome::failed;
  if (is_low && std::abs(slope) <= -flatness_ * origin_.slope) return Outcome::accepted;

  const LinePoint before = low_, here{step_, loss, slope};
  if (is_low && slope < 0 && loss <= low_.loss + rounding_) {
    low_ = here;
  } else {
    high_ = here;
  }
  if (trials_ < kMostTrials) {
    step_ = high_ ? step_in_bracket() : longer_step(before);
    return Outcome::try_again;
  }
  // Out of trials, as at a kink (ReLU) where the slope never flattens. Take the best step if it lowers the
  // loss.
  step_ = low_.step;
  return low_.loss < origin_.loss - rounding_ ? Outcome::try_again : Outcome::failed;
}

double StepSearch::longer_step(const LinePoint& before) const {
  const double longest = 10 * low_.step;
  if (low_.slope <= before.slope) return longest;
  return std::clamp(secant_step(before, low_), 1.1 * low_.step, longest);
}

double StepSearch::step_in_bracket() const {
  const LinePoint& high = *high_;
  const double width = high.step - low_.step;
  if (!std::isfinite(high.loss) || !std::isfinite(high.slope)) return low_.step + 0.01 * width;
  const bool losses_tell = std::max(-low_.slope, high.slope) * width > 100 * rounding_;
  const double step = losses_tell || high.slope <= 0 ? cubic_step(low_, high) : secant_step(low_, high);
  if (!std::isfinite(step)) return low_.step + 0.5 * width;
  // The first step may be too long by orders of magnitude; later the bracket has to shrink from both ends.
  const double margin = low_.step == 0 ? 0.01 : 0.1;
  return std::clamp(step, low_.step + margin * width, low_.step + 0.9 * width);
}

}  // namespace gossamer
