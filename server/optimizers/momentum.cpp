// FedAvgM (Hsu et al. 2019): v = beta v + update; model += lr v, or lr (update + beta v) with Nesterov.
#include "server/optimizers/methods.h"

namespace gossamer {
namespace {

class ServerMomentum final : public ServerOptimizer {
 public:
  explicit ServerMomentum(const Options& options)
      : lr_(static_cast<float>(options.real("server.lr"))),
        beta_(static_cast<float>(options.real("server.momentum.beta"))),
        nesterov_(options.flag("server.momentum.nesterov")) {}

  void step(std::span<float> model, std::span<const float> pseudo_gradient) override {
    move(model, pseudo_gradient, model);
  }
  bool step_over(std::span<const float> model, std::span<float> pseudo_gradient) override {
    move(model, pseudo_gradient, pseudo_gradient);
    return true;
  }
  bool is_elementwise() const noexcept override { return true; }
  std::vector<FloatBuffer>& state() override { return state_; }

 private:
  void move(std::span<const float> model, std::span<const float> pseudo_gradient, std::span<float> moved) {
    if (state_.empty()) state_.emplace_back(model.size(), 0.0F);
    FloatBuffer& velocity = state_[0];
    for (std::size_t i = 0; i < model.size(); ++i) {
      velocity[i] = beta_ * velocity[i] + pseudo_gradient[i];
      moved[i] = model[i] + lr_ * (nesterov_ ? pseudo_gradient[i] + beta_ * velocity[i] : velocity[i]);
    }
  }

  float lr_, beta_;
  bool nesterov_;
  std::vector<FloatBuffer> state_;
};

}  // namespace

std::unique_ptr<ServerOptimizer> make_server_momentum(const Options& options) {
  return std::make_unique<ServerMomentum>(options);
}

}  // namespace gossamer
