#pragma once

#include <algorithm>
#include <cmath>
#include <string>

#include "core/buffers.h"
#include "core/optimizers/client_optimizer.h"

namespace gossamer {

// Base class of optimizers like Adam, whose state is some moments per parameter and a step count.
class AdaptiveOptimizer : public ClientOptimizer {
 public:
  AdaptiveOptimizer(const Options& options, std::size_t moments, std::size_t parameter_count)
      : rate_(options.real("client.lr")),
        weight_decay_(options.real("client.weight_decay")),
        moments_(moments) {
    for (FloatBuffer& moment : moments_) moment.assign(parameter_count, 0.0F);
  }

  void set_rate(double rate) override { rate_ = rate; }
  void set_weight_decay(double decay) override { weight_decay_ = decay; }
  void reset() override {
    for (FloatBuffer& moment : moments_) std::ranges::fill(moment, 0.0F);
    set_steps(0);
  }
  std::vector<std::span<float>> moments() override { return {moments_.begin(), moments_.end()}; }
  std::int64_t steps() const override { return steps_; }
  void set_steps(std::int64_t steps) override { steps_ = steps; }
  void begin_step() override { ++steps_; }

 protected:
  double rate() const noexcept { return rate_; }
  float weight_decay() const noexcept { return static_cast<float>(weight_decay_); }
  float* moment(std::size_t index, std::size_t offset) { return moments_[index].data() + offset; }

 private:
  double rate_, weight_decay_;
  std::int64_t steps_ = 0;
  std::vector<FloatBuffer> moments_;
};

// A running mean: mean <- keep * mean + gain * value. The gain is rounded from a double, since 1 - keep loses
// digits as a float.
struct RunningMean {
  explicit RunningMean(double decay)
      : exact(decay), keep(static_cast<float>(decay)), gain(static_cast<float>(1 - decay)) {}

  float operator()(float mean, float value) const noexcept { return keep * mean + gain * value; }
  // Returns the bias correction: the share of the mean that comes from values, not from the initial zero.
  double bias_correction(std::int64_t steps) const { return 1 - std::pow(exact, static_cast<double>(steps)); }

  double exact;
  float keep, gain;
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
