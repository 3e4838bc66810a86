// Kingma, Ba: "Adam: a method for stochastic optimization", ICLR 2015. Weight decay is added to the gradient.
// Loshchilov, Hutter: "Decoupled weight decay regularization", ICLR 2019. AdamW shrinks the weights by
// rate * decay before each step instead.
#include "core/optimizers/adaptive_optimizer.h"
#include "core/optimizers/methods.h"

namespace gossamer {
namespace {

class Adam final : public AdaptiveOptimizer {
 public:
  Adam(const std::string& prefix, bool is_decoupled, const Options& options, FloatRoom room)
      : AdaptiveOptimizer(options, 2, room), rates_(options, prefix), is_decoupled_(is_decoupled) {}

  void set_steps(std::int64_t steps) override {
    AdaptiveOptimizer::set_steps(steps);
    beta1_power_ = std::pow(rates_.first.exact, static_cast<double>(steps));
    beta2_power_ = std::pow(rates_.second.exact, static_cast<double>(steps));
  }

  void begin_step() override {
    AdaptiveOptimizer::begin_step();
    beta1_power_ *= rates_.first.exact;
    beta2_power_ *= rates_.second.exact;
  }

  void step(Floats w, ConstFloats g, std::size_t offset) override {
    const formulas::AdamStep formula{.step = static_cast<float>(rate() / (1 - beta1_power_)),
                                     .weight_decay = is_decoupled_ ? 0 : weight_decay(),
                                     .shrink = is_decoupled_ ? shrink() : 1,
                                     .first = rates_.first,
                                     .second = rates_.second,
                                     .epsilon = rates_.epsilon,
                                     .root_correction = static_cast<float>(std::sqrt(1 - beta2_power_))};
    apply_step(formula, w, g, offset);
  }

 private:
  MomentRates rates_;
  bool is_decoupled_;
  double beta1_power_ = 1, beta2_power_ = 1;
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_adam(const Options& options, FloatRoom room) {
  return std::make_unique<Adam>("client.adam.", /*is_decoupled=*/false, options, room);
}

std::unique_ptr<ClientOptimizer> make_adamw(const Options& options, FloatRoom room) {
  return std::make_unique<Adam>("client.adamw.", /*is_decoupled=*/true, options, room);
}

}  // namespace gossamer
