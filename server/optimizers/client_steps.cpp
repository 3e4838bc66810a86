// client.optimizer_state = server: FedSGD's clients send their gradients, and client.optimizer steps here by
// the mean. If each client stepped by its own, Adam would leave only the signs, which cancel among skewed
// sites.
#include <algorithm>

#include "core/error.h"
#include "core/optimizers/learning_rate.h"
#include "core/optimizers/selective_decay.h"
#include "core/settings/kept_momentum.h"
#include "core/vectors.h"
#include "server/optimizers/server_optimizer.h"

namespace gossamer {
namespace {

class ClientSteps final : public ServerOptimizer {
 public:
  ClientSteps(const Options& options, const ParameterLayout& layout)
      : rates_(options), optimizer_(make_client_optimizer(options, layout.tensors())) {}

  void step(std::span<float> model, std::span<const float> pseudo_gradient) override {
    const std::vector<Floats> moments = optimizer_->moments();
    if (state_.empty()) {
      state_.resize(moments.size(), FloatBuffer(model.size(), 0.0F));
      state_.emplace_back(1, 0.0F);  // steps so far; exact up to 2^24
    }
    if (state_.size() != moments.size() + 1 || state_.back().size() != 1)
      throw FileError("checkpoint: its moments are not those of client.optimizer");
    for (std::size_t i = 0; i < moments.size(); ++i) {
      state_[i].resize(moments[i].size());
      copy_floats(state_[i], moments[i]);
    }
    const auto steps = static_cast<Round>(state_.back()[0]++);
    optimizer_->set_steps(steps);
    optimizer_->set_rate(rates_.at(steps + 1));
    optimizer_->begin_step();
    FloatBuffer gradient(pseudo_gradient.begin(), pseudo_gradient.end());
    scale(gradient, -1);
    optimizer_->step(model, gradient, 0);
    for (std::size_t i = 0; i < moments.size(); ++i) copy_floats(moments[i], state_[i]);
  }

  std::vector<FloatBuffer>& state() override { return state_; }

 private:
  const LearningRate rates_;
  const std::unique_ptr<ClientOptimizer> optimizer_;
  std::vector<FloatBuffer> state_;
};

}  // namespace

std::unique_ptr<ServerOptimizer> make_server_optimizer(const Options& options,
                                                       const ParameterLayout& layout) {
  if (steps_at_server(options)) return std::make_unique<ClientSteps>(options, layout);
  return server_optimizers().make(options);
}

}  // namespace gossamer
