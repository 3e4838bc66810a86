// Reddi, Kale, Kumar: "On the convergence of Adam and beyond", ICLR 2018, with Adam's correction of the bias.
#include "core/optimizers/adaptive_optimizer.h"
#include "core/optimizers/methods.h"
#include "core/simd.h"

namespace gossamer {
namespace {

struct AmsGradStep {
  float step, root_correction, weight_decay;
};

GOSSAMER_MULTIVERSION
void step_amsgrad(float* __restrict w, const float* __restrict g, float* __restrict mean,
                  float* __restrict square, float* __restrict largest, std::size_t n, MomentRates rates,
                  AmsGradStep by) {
  for (std::size_t i = 0; i < n; ++i) {
    const float decayed = g[i] + by.weight_decay * w[i];
    mean[i] = rates.first(mean[i], decayed);
    const float next = rates.second(square[i], decayed * decayed), before = largest[i];
    square[i] = next;
    largest[i] = std::max(before, next);
    w[i] -= by.step * mean[i] / (std::sqrt(largest[i]) / by.root_correction + rates.epsilon);
  }
}

class AmsGrad final : public AdaptiveOptimizer {
 public:
  AmsGrad(const Options& options, std::size_t parameter_count)
      : AdaptiveOptimizer(options, 3, parameter_count), rates_(options, "client.amsgrad.") {}

  void step(std::span<float> w, std::span<const float> g, std::size_t offset) override {
    step_amsgrad(w.data(), g.data(), moment(0, offset), moment(1, offset), moment(2, offset), w.size(),
                 rates_,
                 {.step = static_cast<float>(rate() / rates_.first.bias_correction(steps())),
                  .root_correction = static_cast<float>(std::sqrt(rates_.second.bias_correction(steps()))),
                  .weight_decay = weight_decay()});
  }

 private:
  MomentRates rates_;
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_amsgrad(const Options& options, std::size_t parameter_count) {
  return std::make_unique<AmsGrad>(options, parameter_count);
}

}  // namespace gossamer
