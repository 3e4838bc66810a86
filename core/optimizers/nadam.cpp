// Dozat: "Incorporating Nesterov momentum into Adam", ICLR workshop 2016, with a momentum that grows from
// beta1 / 2 to beta1.
#include "core/optimizers/adaptive_optimizer.h"
#include "core/optimizers/methods.h"
#include "core/simd.h"

namespace gossamer {
namespace {

struct NadamStep {
  float by_gradient, by_mean, correction, weight_decay;
};

GOSSAMER_MULTIVERSION
void step_nadam(float* __restrict w, const float* __restrict g, float* __restrict mean,
                float* __restrict square, std::size_t n, MomentRates rates, NadamStep step) {
  for (std::size_t i = 0; i < n; ++i) {
    const float decayed = g[i] + step.weight_decay * w[i];
    mean[i] = rates.first(mean[i], decayed);
    square[i] = rates.second(square[i], decayed * decayed);
    w[i] -= (step.by_gradient * decayed + step.by_mean * mean[i]) /
            (std::sqrt(square[i] / step.correction) + rates.epsilon);
  }
}

class Nadam final : public AdaptiveOptimizer {
 public:
  Nadam(const Options& options, std::size_t parameter_count)
      : AdaptiveOptimizer(options, 2, parameter_count),
        rates_(options, "client.nadam."),
        momentum_decay_(options.real("client.nadam.momentum_decay")) {}

  void set_steps(std::int64_t steps) override {
    AdaptiveOptimizer::set_steps(steps);
    product_ = 1;
    for (std::int64_t step = 1; step <= steps && product_ > kNegligible; ++step) product_ *= momentum(step);
  }
  void begin_step() override {
    AdaptiveOptimizer::begin_step();
    product_ *= momentum(steps());
  }
  void step(std::span<float> w, std::span<const float> g, std::size_t offset) override {
    const double now = momentum(steps()), next = momentum(steps() + 1);
    step_nadam(w.data(), g.data(), moment(0, offset), moment(1, offset), w.size(), rates_,
               {.by_gradient = static_cast<float>(rate() * (1 - now) / (1 - product_)),
                .by_mean = static_cast<float>(rate() * next / (1 - product_ * next)),
                .correction = static_cast<float>(rates_.second.bias_correction(steps())),
                .weight_decay = weight_decay()});
  }

 private:
  static constexpr double kNegligible = 1e-20;  // below this, 1 - product_ rounds to 1

  double momentum(std::int64_t step) const {
    return rates_.first.exact * (1 - 0.5 * std::pow(0.96, static_cast<double>(step) * momentum_decay_));
  }

  MomentRates rates_;
  double momentum_decay_;
  double product_ = 1;  // product of the momentum coefficients so far
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_nadam(const Options& options, std::size_t parameter_count) {
  return std::make_unique<Nadam>(options, parameter_count);
}

}  // namespace gossamer
