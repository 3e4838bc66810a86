// Stochastic gradient descent: g += weight_decay w; v <- momentum v + g; w -= lr v, or with Nesterov's
// momentum w -= lr (g + momentum v).
#include "core/optimizers/methods.h"
#include "core/error.h"
#include "core/formulas/apply.h"
#include "core/vectors.h"

namespace gossamer {
namespace {

struct Rates {
  float lr, weight_decay, momentum;
};

class Sgd final : public ClientOptimizer {
 public:
  Sgd(Rates rates, bool nesterov, FloatRoom room) : rates_(rates), nesterov_(nesterov) {
    if (rates_.momentum != 0) velocity_ = FloatVector(room);
  }

  void set_rate(double rate) override { rates_.lr = static_cast<float>(rate); }
  void set_weight_decay(double decay) override { rates_.weight_decay = static_cast<float>(decay); }
  void reset() override { fill_floats(velocity_.floats(), 0); }

  std::vector<Floats> moments() override {
    if (velocity_.empty()) return {};
    return {velocity_.floats()};
  }

  void step(Floats w, ConstFloats g, std::size_t offset) override {
    const auto [lr, decay, momentum] = rates_;
    if (velocity_.empty()) return apply_formula(formulas::SgdStep{lr, decay}, w, g);
    const Floats velocity = velocity_.floats().subspan(offset, w.size());
    if (nesterov_) return apply_formula(formulas::NesterovStep{lr, decay, momentum}, w, g, velocity);
    apply_formula(formulas::MomentumStep{lr, decay, momentum}, w, g, velocity);
  }

  std::optional<PlainDescent> plain_descent() const override {
    if (!velocity_.empty()) return std::nullopt;
    return PlainDescent{1 - rates_.lr * rates_.weight_decay, rates_.lr};
  }

 private:
  Rates rates_;
  bool nesterov_;
  FloatVector velocity_;
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_sgd(const Options& options, FloatRoom room) {
  const Rates rates{static_cast<float>(options.real("client.lr")),
                    static_cast<float>(options.real("client.weight_decay")),
                    static_cast<float>(options.real("client.momentum"))};
  const bool nesterov = options.flag("client.nesterov");
  if (nesterov && rates.momentum == 0) {
    throw ConfigError("client.nesterov = true: needs client.momentum above 0, which is 0");
  }
  return std::make_unique<Sgd>(rates, nesterov, room);
}

}  // namespace gossamer
