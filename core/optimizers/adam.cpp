// Kingma, Ba: "Adam: a method for stochastic optimization", ICLR 2015. Weight decay is added to the gradient.
#include "core/optimizers/adaptive_optimizer.h"
#include "core/optimizers/methods.h"
#include "core/simd.h"

namespace gossamer {
namespace {

struct Rates {
  float step, weight_decay, beta1, gain1, beta2, gain2, epsilon;  // gain = 1 - beta
  float root_correction;                                          // sqrt(1 - beta2^t)
};

GOSSAMER_MULTIVERSION
void step_adam(float* __restrict w, const float* __restrict g, float* __restrict m, float* __restrict v,
               std::size_t n, Rates rate) {
  for (std::size_t i = 0; i < n; ++i) {
    const float decayed = g[i] + rate.weight_decay * w[i];
    m[i] = rate.beta1 * m[i] + rate.gain1 * decayed;
    v[i] = rate.beta2 * v[i] + rate.gain2 * decayed * decayed;
    w[i] -= rate.step * m[i] / (std::sqrt(v[i]) / rate.root_correction + rate.epsilon);
  }
}

class Adam final : public AdaptiveOptimizer {
 public:
  Adam(const std::string& prefix, const Options& options, std::size_t parameter_count)
      : AdaptiveOptimizer(options, 2, parameter_count), rates_(options, prefix) {}

  void set_steps(std::int64_t steps) override {
    AdaptiveOptimizer::set_steps(steps);
    beta1_power_ = std::pow(rates_.first.exact, static_cast<double>(steps));
    beta2_power_ = std::pow(rates_.second.exact, static_cast<double>(steps));
  }

  void begin_step() override {
    AdaptiveOptimizer::begin_step();
    beta1_power_ *= rates_.first.exact;
    beta2_power_ *= rates_.second.exact;
  }

  void step(std::span<float> w, std::span<const float> g, std::size_t offset) override {
    const Rates rates{.step = static_cast<float>(rate() / (1 - beta1_power_)),
                      .weight_decay = weight_decay(),
                      .beta1 = rates_.first.keep,
                      .gain1 = rates_.first.gain,
                      .beta2 = rates_.second.keep,
                      .gain2 = rates_.second.gain,
                      .epsilon = rates_.epsilon,
                      .root_correction = static_cast<float>(std::sqrt(1 - beta2_power_))};
    step_adam(w.data(), g.data(), moment(0, offset), moment(1, offset), w.size(), rates);
  }

 private:
  MomentRates rates_;
  double beta1_power_ = 1, beta2_power_ = 1;
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_adam(const Options& options, std::size_t parameter_count) {
  return make_adam_by("client.adam.", options, parameter_count);
}

std::unique_ptr<ClientOptimizer> make_adam_by(const std::string& prefix, const Options& options,
                                              std::size_t parameter_count) {
  return std::make_unique<Adam>(prefix, options, parameter_count);
}

}  // namespace gossamer
