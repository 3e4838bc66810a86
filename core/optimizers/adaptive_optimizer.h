#pragma once

#include <algorithm>
#include <cmath>
#include <string>
#include <utility>

#include "core/formulas/apply.h"
#include "core/optimizers/client_optimizer.h"
#include "core/vectors.h"

namespace gossamer {

// Base class of optimizers like Adam, whose state is some moments per parameter and a step count.
class AdaptiveOptimizer : public ClientOptimizer {
 public:
  AdaptiveOptimizer(const Options& options, std::size_t moments, FloatRoom room)
      : rate_(options.real("client.lr")), weight_decay_(options.real("client.weight_decay")) {
    while (moments_.size() < moments) fill_floats(moments_.emplace_back(room).floats(), 0);
  }

  void set_rate(double rate) override { rate_ = rate; }
  void set_weight_decay(double decay) override { weight_decay_ = decay; }
  void reset() override {
    for (const FloatVector& moment : moments_) fill_floats(moment.floats(), 0);
    set_steps(0);
  }
  std::vector<Floats> moments() override {
    std::vector<Floats> views(moments_.size());
    std::ranges::transform(moments_, views.begin(), &FloatVector::floats);
    return views;
  }
  std::int64_t steps() const override { return steps_; }
  void set_steps(std::int64_t steps) override { steps_ = steps; }
  void begin_step() override { ++steps_; }

 protected:
  double rate() const noexcept { return rate_; }
  float weight_decay() const noexcept { return static_cast<float>(weight_decay_); }
  float shrink() const noexcept { return static_cast<float>(1 - rate_ * weight_decay_); }
  // Applies a formula of w, g and the moments to the parameters that begin at `offset`.
  template <class Step>
  void apply_step(const Step& step, Floats w, ConstFloats g, std::size_t offset) {
    [&]<std::size_t... kMoment>(std::index_sequence<kMoment...>) {
      apply_formula(step, w, g, moments_[kMoment].floats().subspan(offset, w.size())...);
    }
    (std::make_index_sequence<OperandsOf<Step>::kCount - 2>());
  }

 private:
  double rate_, weight_decay_;
  std::int64_t steps_ = 0;
  std::vector<FloatVector> moments_;
};

// The rates of a running mean. The gain is rounded from a double, since 1 - keep loses digits as a float.
struct RunningMean : formulas::Mean {
  explicit RunningMean(double decay)
      : Mean{static_cast<float>(decay), static_cast<float>(1 - decay)}, exact(decay) {}

  // Returns the bias correction: the share of the mean that comes from values, not from the initial zero.
  double bias_correction(std::int64_t steps) const { return 1 - std::pow(exact, static_cast<double>(steps)); }

  double exact;
};

// The settings `prefix` + beta1, beta2 and epsilon of optimizers like Adam.
struct MomentRates {
  MomentRates(const Options& options, const std::string& prefix)
      : first(options.real(prefix + "beta1")),
        second(options.real(prefix + "beta2")),
        epsilon(static_cast<float>(options.real(prefix + "epsilon"))) {}

  RunningMean first, second;
  float epsilon;
};

}  // namespace gossamer
