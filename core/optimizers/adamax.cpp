// Kingma, Ba: "Adam: a method for stochastic optimization", ICLR 2015, section 7.1.
#include "core/optimizers/adaptive_optimizer.h"
#include "core/optimizers/methods.h"
#include "core/simd.h"

namespace gossamer {
namespace {

GOSSAMER_MULTIVERSION
void step_adamax(float* __restrict w, const float* __restrict g, float* __restrict mean,
                 float* __restrict largest, std::size_t n, MomentRates rates, float step,
                 float weight_decay) {
  for (std::size_t i = 0; i < n; ++i) {
    const float decayed = g[i] + weight_decay * w[i];
    mean[i] = rates.first(mean[i], decayed);
    largest[i] = std::max(rates.second.keep * largest[i], std::abs(decayed) + rates.epsilon);
    w[i] -= step * mean[i] / largest[i];
  }
}

class AdaMax final : public AdaptiveOptimizer {
 public:
  AdaMax(const Options& options, std::size_t parameter_count)
      : AdaptiveOptimizer(options, 2, parameter_count), rates_(options, "client.adamax.") {}

  void step(std::span<float> w, std::span<const float> g, std::size_t offset) override {
    step_adamax(w.data(), g.data(), moment(0, offset), moment(1, offset), w.size(), rates_,
                static_cast<float>(rate() / rates_.first.bias_correction(steps())), weight_decay());
  }

 private:
  MomentRates rates_;
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_adamax(const Options& options, std::size_t parameter_count) {
  return std::make_unique<AdaMax>(options, parameter_count);
}

}  // namespace gossamer
