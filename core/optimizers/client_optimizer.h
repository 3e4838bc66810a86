#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "core/floats.h"
#include "core/registry.h"

namespace gossamer {

// A step that is nothing but w <- keep * w - rate * g, which a trainer may fold into computing g.
struct PlainDescent {
  float keep;
  float rate;
};

// How a client turns gradients into steps. The formulas, defaults and order of operations are those of
// torch.optim. State is allocated once, for the whole flat parameter vector, and in the place of its floats.
// Not thread-safe.
class ClientOptimizer {
 public:
  virtual ~ClientOptimizer() = default;

  // The learning rate of the steps that follow, in place of client.lr.
  virtual void set_rate(double rate) = 0;
  // The weight decay of the steps that follow, in place of client.weight_decay.
  virtual void set_weight_decay(double decay) = 0;
  // Forgets all earlier steps; comes before the first one.
  virtual void reset() {}
  // What the steps so far have left, and how many there were: an optimizer that is given both goes on from
  // them. Views, of parameter_count floats each; empty if steps do not depend on earlier ones.
  virtual std::vector<Floats> moments() { return {}; }
  virtual std::int64_t steps() const { return 0; }
  virtual void set_steps(std::int64_t steps) { static_cast<void>(steps); }
  // Opens the next step, in which every tensor is given to step() once.
  virtual void begin_step() {}
  // Updates the part `w` of the flat parameters, which begins at `offset`, by its gradient. Requires
  // g.size() == w.size() and that the part lies within the parameter_count that the optimizer was made for.
  virtual void step(Floats w, ConstFloats g, std::size_t offset) = 0;
  // What step() does, where it is a plain descent that keeps no state.
  virtual std::optional<PlainDescent> plain_descent() const { return std::nullopt; }
};

// `client.optimizer`; the context is the number of trained parameters, and their place.
const Registry<ClientOptimizer, FloatRoom>& client_optimizers();

}  // namespace gossamer
