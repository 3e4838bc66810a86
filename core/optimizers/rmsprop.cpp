// RMSprop (Hinton, Srivastava, Swersky, 2012), as torch.optim has it: the epsilon lies outside of the root.
#include "core/optimizers/adaptive_optimizer.h"
#include "core/optimizers/methods.h"
#include "core/simd.h"

namespace gossamer {
namespace {

struct Rates {
  float lr, weight_decay, alpha, gain, epsilon;  // gain = 1 - alpha
};

GOSSAMER_MULTIVERSION
void step_rmsprop(float* __restrict w, const float* __restrict g, float* __restrict square, std::size_t n,
                  Rates rate) {
  for (std::size_t i = 0; i < n; ++i) {
    const float decayed = g[i] + rate.weight_decay * w[i];
    square[i] = rate.alpha * square[i] + rate.gain * decayed * decayed;
    w[i] -= rate.lr * decayed / (std::sqrt(square[i]) + rate.epsilon);
  }
}

class RmsProp final : public AdaptiveOptimizer {
 public:
  RmsProp(const Options& options, std::size_t parameter_count)
      : AdaptiveOptimizer(options, 1, parameter_count),
        mean_(options.real("client.rmsprop.alpha")),
        epsilon_(static_cast<float>(options.real("client.rmsprop.epsilon"))) {}

  void begin_step() override {}  // its stored states count no steps
  void step(std::span<float> w, std::span<const float> g, std::size_t offset) override {
    step_rmsprop(w.data(), g.data(), moment(0, offset), w.size(),
                 {static_cast<float>(rate()), weight_decay(), mean_.keep, mean_.gain, epsilon_});
  }

 private:
  RunningMean mean_;
  float epsilon_;
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_rmsprop(const Options& options, std::size_t parameter_count) {
  return std::make_unique<RmsProp>(options, parameter_count);
}

}  // namespace gossamer
