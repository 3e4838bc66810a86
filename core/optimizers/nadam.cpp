// Dozat: "Incorporating Nesterov momentum into Adam", ICLR workshop 2016, with a momentum that grows from
// beta1 / 2 to beta1.
#include "core/optimizers/adaptive_optimizer.h"
#include "core/optimizers/methods.h"

namespace gossamer {
namespace {

class Nadam final : public AdaptiveOptimizer {
 public:
  Nadam(const Options& options, FloatRoom room)
      : AdaptiveOptimizer(options, 2, room),
        rates_(options, "client.nadam."),
        momentum_decay_(options.real("client.nadam.momentum_decay")) {}

  void set_steps(std::int64_t steps) override {
    AdaptiveOptimizer::set_steps(steps);
    product_ = 1;
    for (std::int64_t step = 1; step <= steps && product_ > kNegligible; ++step) product_ *= momentum(step);
  }
  void begin_step() override {
    AdaptiveOptimizer::begin_step();
    product_ *= momentum(steps());
  }
  void step(Floats w, ConstFloats g, std::size_t offset) override {
    const double now = momentum(steps()), next = momentum(steps() + 1);
    const formulas::NadamStep formula{
        .by_gradient = static_cast<float>(rate() * (1 - now) / (1 - product_)),
        .by_mean = static_cast<float>(rate() * next / (1 - product_ * next)),
        .weight_decay = weight_decay(),
        .first = rates_.first,
        .second = rates_.second,
        .epsilon = rates_.epsilon,
        .correction = static_cast<float>(rates_.second.bias_correction(steps()))};
    apply_step(formula, w, g, offset);
  }

 private:
  static constexpr double kNegligible = 1e-20;  // below this, 1 - product_ rounds to 1

  double momentum(std::int64_t step) const {
    return rates_.first.exact * (1 - 0.5 * std::pow(0.96, static_cast<double>(step) * momentum_decay_));
  }

  MomentRates rates_;
  double momentum_decay_;
  double product_ = 1;  // product of the momentum coefficients so far
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_nadam(const Options& options, FloatRoom room) {
  return std::make_unique<Nadam>(options, room);
}

}  // namespace gossamer
