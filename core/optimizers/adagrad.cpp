// Duchi, Hazan, Singer: "Adaptive subgradient methods for online learning and stochastic optimization",
// JMLR 2011.
#include "core/optimizers/adaptive_optimizer.h"
#include "core/optimizers/methods.h"

namespace gossamer {
namespace {

class Adagrad final : public AdaptiveOptimizer {
 public:
  Adagrad(const Options& options, FloatRoom room)
      : AdaptiveOptimizer(options, 1, room),
        epsilon_(static_cast<float>(options.real("client.adagrad.epsilon"))) {}

  void begin_step() override {}  // its stored states count no steps
  void step(Floats w, ConstFloats g, std::size_t offset) override {
    apply_step(formulas::AdagradStep{static_cast<float>(rate()), weight_decay(), epsilon_}, w, g, offset);
  }

 private:
  float epsilon_;
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_adagrad(const Options& options, FloatRoom room) {
  return std::make_unique<Adagrad>(options, room);
}

}  // namespace gossamer
