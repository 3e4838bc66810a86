// RMSprop (Hinton, Srivastava, Swersky, 2012), as torch.optim has it: the epsilon lies outside of the root.
#include "core/optimizers/adaptive_optimizer.h"
#include "core/optimizers/methods.h"

namespace gossamer {
namespace {

class RmsProp final : public AdaptiveOptimizer {
 public:
  RmsProp(const Options& options, FloatRoom room)
      : AdaptiveOptimizer(options, 1, room),
        mean_(options.real("client.rmsprop.alpha")),
        epsilon_(static_cast<float>(options.real("client.rmsprop.epsilon"))) {}

  void begin_step() override {}  // its stored states count no steps
  void step(Floats w, ConstFloats g, std::size_t offset) override {
    apply_step(formulas::RmsPropStep{static_cast<float>(rate()), weight_decay(), mean_, epsilon_}, w, g,
               offset);
  }

 private:
  RunningMean mean_;
  float epsilon_;
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_rmsprop(const Options& options, FloatRoom room) {
  return std::make_unique<RmsProp>(options, room);
}

}  // namespace gossamer
