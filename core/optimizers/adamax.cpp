// Kingma, Ba: "Adam: a method for stochastic optimization", ICLR 2015, section 7.1.
#include "core/optimizers/adaptive_optimizer.h"
#include "core/optimizers/methods.h"

namespace gossamer {
namespace {

class AdaMax final : public AdaptiveOptimizer {
 public:
  AdaMax(const Options& options, FloatRoom room)
      : AdaptiveOptimizer(options, 2, room), rates_(options, "client.adamax.") {}

  void step(Floats w, ConstFloats g, std::size_t offset) override {
    apply_step(
        formulas::AdaMaxStep{.step = static_cast<float>(rate() / rates_.first.bias_correction(steps())),
                             .weight_decay = weight_decay(),
                             .first = rates_.first,
                             .second = rates_.second,
                             .epsilon = rates_.epsilon},
        w, g, offset);
  }

 private:
  MomentRates rates_;
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_adamax(const Options& options, FloatRoom room) {
  return std::make_unique<AdaMax>(options, room);
}

}  // namespace gossamer
