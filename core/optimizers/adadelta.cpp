// Zeiler: "ADADELTA: an adaptive learning rate method", 2012.
#include "core/optimizers/adaptive_optimizer.h"
#include "core/optimizers/methods.h"
#include "core/simd.h"

namespace gossamer {
namespace {

struct AdadeltaRates {
  RunningMean mean;
  float epsilon, step = 0, weight_decay = 0;
};

GOSSAMER_MULTIVERSION
void step_adadelta(float* __restrict w, const float* __restrict g, float* __restrict gradient_square,
                   float* __restrict delta_square, std::size_t n, AdadeltaRates rate) {
  for (std::size_t i = 0; i < n; ++i) {
    const float decayed = g[i] + rate.weight_decay * w[i];
    gradient_square[i] = rate.mean(gradient_square[i], decayed * decayed);
    const float delta =
        std::sqrt(delta_square[i] + rate.epsilon) / std::sqrt(gradient_square[i] + rate.epsilon) * decayed;
    delta_square[i] = rate.mean(delta_square[i], delta * delta);
    w[i] -= rate.step * delta;
  }
}

class Adadelta final : public AdaptiveOptimizer {
 public:
  Adadelta(const Options& options, std::size_t parameter_count)
      : AdaptiveOptimizer(options, 2, parameter_count),
        rates_{RunningMean(options.real("client.adadelta.rho")),
               static_cast<float>(options.real("client.adadelta.epsilon"))} {}

  void step(std::span<float> w, std::span<const float> g, std::size_t offset) override {
    rates_.step = static_cast<float>(rate());
    rates_.weight_decay = weight_decay();
    step_adadelta(w.data(), g.data(), moment(0, offset), moment(1, offset), w.size(), rates_);
  }

 private:
  AdadeltaRates rates_;
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_adadelta(const Options& options, std::size_t parameter_count) {
  return std::make_unique<Adadelta>(options, parameter_count);
}

}  // namespace gossamer
