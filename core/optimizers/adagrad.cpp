// Duchi, Hazan, Singer: "Adaptive subgradient methods for online learning and stochastic optimization",
// JMLR 2011.
#include "core/optimizers/adaptive_optimizer.h"
#include "core/optimizers/methods.h"
#include "core/simd.h"

namespace gossamer {
namespace {

struct Rates {
  float lr, weight_decay, epsilon;
};

GOSSAMER_MULTIVERSION
void step_adagrad(float* __restrict w, const float* __restrict g, float* __restrict sum, std::size_t n,
                  Rates rate) {
  for (std::size_t i = 0; i < n; ++i) {
    const float decayed = g[i] + rate.weight_decay * w[i];
    sum[i] += decayed * decayed;
    w[i] -= rate.lr * decayed / (std::sqrt(sum[i]) + rate.epsilon);
  }
}

class Adagrad final : public AdaptiveOptimizer {
 public:
  Adagrad(const Options& options, std::size_t parameter_count)
      : AdaptiveOptimizer(options, 1, parameter_count),
        epsilon_(static_cast<float>(options.real("client.adagrad.epsilon"))) {}

  void begin_step() override {}  // its stored states count no steps
  void step(std::span<float> w, std::span<const float> g, std::size_t offset) override {
    step_adagrad(w.data(), g.data(), moment(0, offset), w.size(),
                 {static_cast<float>(rate()), weight_decay(), epsilon_});
  }

 private:
  float epsilon_;
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_adagrad(const Options& options, std::size_t parameter_count) {
  return std::make_unique<Adagrad>(options, parameter_count);
}

}  // namespace gossamer
