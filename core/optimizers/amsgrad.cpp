// Reddi, Kale, Kumar: "On the convergence of Adam and beyond", ICLR 2018, with Adam's correction of the bias.
#include "core/optimizers/adaptive_optimizer.h"
#include "core/optimizers/methods.h"

namespace gossamer {
namespace {

class AmsGrad final : public AdaptiveOptimizer {
 public:
  AmsGrad(const Options& options, FloatRoom room)
      : AdaptiveOptimizer(options, 3, room), rates_(options, "client.amsgrad.") {}

  void step(Floats w, ConstFloats g, std::size_t offset) override {
    const formulas::AmsGradStep formula{
        .step = static_cast<float>(rate() / rates_.first.bias_correction(steps())),
        .weight_decay = weight_decay(),
        .first = rates_.first,
        .second = rates_.second,
        .epsilon = rates_.epsilon,
        .root_correction = static_cast<float>(std::sqrt(rates_.second.bias_correction(steps())))};
    apply_step(formula, w, g, offset);
  }

 private:
  MomentRates rates_;
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_amsgrad(const Options& options, FloatRoom room) {
  return std::make_unique<AmsGrad>(options, room);
}

}  // namespace gossamer
