#pragma once

#include <algorithm>
#include <cmath>
#include <memory>
#include <string>
#include <utility>

#include "server/optimizers/methods.h"

namespace gossamer {

// The frame that FedAdagrad, FedAdam and FedYogi share (Reddi et al. 2020, Algorithm 2):
//   m = beta1 m + (1 - beta1) u;  v = SecondMoment(v, u^2);  model += lr m / (sqrt(v) + tau)
// SecondMoment is a callable (float v, float u_squared) -> float; it is all in which the three differ.
// A step that counts as s steps divides u by s, and moves the moments and the model s times as far.
template <class SecondMoment>
class AdaptiveOptimizer final : public ServerOptimizer {
 public:
  // `beta2` is only used to correct bias; pass 0 where there is no correction. `corrects`: also with 0.
  AdaptiveOptimizer(const Options& options, const std::string& name, SecondMoment second_moment, double beta2,
                    bool corrects = false)
      : lr_(options.real("server.lr")),
        beta1_(options.real("server." + name + ".beta1")),
        beta2_(beta2),
        corrects_(corrects || beta2 > 0),
        tau_(static_cast<float>(options.real("server." + name + ".tau"))),
        initial_(static_cast<float>(options.real("server." + name + ".initial"))),
        second_moment_(second_moment) {
    if (const std::string key = "server." + name + ".beta2"; options.schema().find(key) != nullptr)
      memory_ = 1 / (1 - options.real(key));
  }

  void count_next_step_as(double steps) override { steps_ = steps; }
  void step(std::span<float> model, std::span<const float> pseudo_gradient) override {
    move(model, pseudo_gradient, model);
  }
  bool step_over(std::span<const float> model, std::span<float> pseudo_gradient) override {
    move(model, pseudo_gradient, pseudo_gradient);
    return true;
  }
  bool is_elementwise() const noexcept override { return true; }
  std::vector<FloatBuffer>& state() override { return state_; }

 private:
  void move(std::span<const float> model, std::span<const float> pseudo_gradient, std::span<float> moved) {
    if (state_.empty()) {
      state_.emplace_back(model.size(), 0.0F);
      state_.emplace_back(model.size(), initial_);
      state_.emplace_back(1, 0.0F);  // rounds so far, for the bias correction; exact up to 2^24
    }
    FloatBuffer& first = state_[0];
    FloatBuffer& second = state_[1];
    const double steps = std::exchange(steps_, 1);
    const double rounds = static_cast<double>(state_[2][0] += static_cast<float>(steps));
    const auto decay = static_cast<float>(std::pow(beta1_, steps));
    const auto lr = static_cast<float>(steps * (corrects_ ? lr_ / (1 - std::pow(beta1_, rounds)) : lr_));
    const auto unbias = static_cast<float>(corrects_ ? 1 / (1 - std::pow(beta2_, rounds)) : 1);
    const auto per_step = static_cast<float>(1 / steps), further = static_cast<float>(std::min(steps, memory_) - 1);
    for (std::size_t i = 0; i < model.size(); ++i) {
      const float u = pseudo_gradient[i] * per_step, next = second_moment_(second[i], u * u);
      first[i] = decay * first[i] + (1 - decay) * u;
      second[i] = further == 0 ? next : std::max(0.0F, next + further * (next - second[i]));
      moved[i] = model[i] + lr * first[i] / (std::sqrt(second[i] * unbias) + tau_);
    }
  }

  double lr_, beta1_, beta2_;
  double memory_ = INFINITY;  // the second moment has forgotten its past after so many steps
  double steps_ = 1;
  bool corrects_;
  float tau_, initial_;
  SecondMoment second_moment_;
  std::vector<FloatBuffer> state_;
};

}  // namespace gossamer
