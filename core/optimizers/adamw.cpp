// Loshchilov, Hutter: "Decoupled weight decay regularization", ICLR 2019. Adam without the decay in its
// gradient; before each step the weights shrink by rate * decay.
#include <utility>

#include "core/optimizers/methods.h"
#include "core/vectors.h"

namespace gossamer {
namespace {

class AdamW final : public ClientOptimizer {
 public:
  AdamW(const Options& options, std::unique_ptr<ClientOptimizer> adam)
      : adam_(std::move(adam)),
        rate_(options.real("client.lr")),
        decay_(options.real("client.weight_decay")) {
    adam_->set_weight_decay(0);
  }

  void set_rate(double rate) override {
    rate_ = rate;
    adam_->set_rate(rate);
  }
  void set_weight_decay(double decay) override { decay_ = decay; }
  void reset() override { adam_->reset(); }
  std::vector<std::span<float>> moments() override { return adam_->moments(); }
  std::int64_t steps() const override { return adam_->steps(); }
  void set_steps(std::int64_t steps) override { adam_->set_steps(steps); }
  void begin_step() override { adam_->begin_step(); }
  void step(std::span<float> w, std::span<const float> g, std::size_t offset) override {
    if (decay_ != 0) scale(w, static_cast<float>(1 - rate_ * decay_));
    adam_->step(w, g, offset);
  }

 private:
  std::unique_ptr<ClientOptimizer> adam_;
  double rate_, decay_;
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_adamw(const Options& options, std::size_t parameter_count) {
  return std::make_unique<AdamW>(options, make_adam_by("client.adamw.", options, parameter_count));
}

}  // namespace gossamer
