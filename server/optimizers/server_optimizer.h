#pragma once

#include <span>
#include <vector>

#include "core/buffers.h"
#include "core/layout.h"
#include "core/registry.h"

namespace gossamer {

// Moves the model along the pseudo-gradient (the mean update, so it is added, not subtracted). Works on the
// trained parameters only; batch-norm statistics are averaged, never optimised.
// Reddi et al., Adaptive federated optimization, 2020.
class ServerOptimizer {
 public:
  virtual ~ServerOptimizer() = default;
  // Whether each float of the result follows from the same float of what goes in, so that shards of a server
  // can work on ranges. Says no where nobody thought of it.
  virtual bool is_elementwise() const noexcept { return false; }
  // Says that the next pseudo-gradient is that of so many usual steps. Only optimizers that normalize it care.
  virtual void count_next_step_as(double /*steps*/) {}
  // model.size() == pseudo_gradient.size(), the same at every call.
  virtual void step(std::span<float> model, std::span<const float> pseudo_gradient) = 0;
  // The same step, whose result replaces the pseudo-gradient: this saves a copy of the model. Returns false,
  // and does nothing, if the optimizer has no such step.
  virtual bool step_over(std::span<const float> /*model*/, std::span<float> /*pseudo_gradient*/) {
    return false;
  }
  // The moments, in a fixed order, for checkpoints: a float for each parameter, or a single one for all.
  // Empty before the first step of a stateful optimizer.
  virtual std::vector<FloatBuffer>& state() = 0;
};

// `server.optimizer`.
const Registry<ServerOptimizer>& server_optimizers();
// That optimizer, or the clients' if client.optimizer_state = server.
std::unique_ptr<ServerOptimizer> make_server_optimizer(const Options& options, const ParameterLayout& layout);

}  // namespace gossamer
