#pragma once

#include <ATen/core/Tensor.h>

#include <memory>
#include <optional>
#include <span>

#include "core/optimizers/client_optimizer.h"
#include "client/trainers/gradients/gradient_flow.h"
#include "client/trainers/gradients/loss_value.h"
#include "models/model.h"

namespace gossamer {

class Workspace;

// Computes the loss of a batch and its gradient with respect to a model's parameters. Batches lie where the
// model does. Not thread-safe.
class Gradients {
 public:
  virtual ~Gradients() = default;

  // Mean loss over the labels of a batch, at the model's current values. The gradient of share * loss
  // replaces the one that is held, or is added to it.
  virtual LossValue compute(const at::Tensor& features, const at::Tensor& labels, float share, bool add) = 0;
  // From now on the gradient is that of the loss plus `weight` times the mean cross-entropy against these
  // probabilities, [labels, classes]; undefined ones end that. The returned loss stays without it.
  virtual void learn_from(at::Tensor probabilities, float weight) = 0;
  // The gradient of the i-th parameter tensor, which the caller may change; valid until the next compute().
  // Empty where the loss does not depend on the tensor.
  virtual Floats of(std::size_t i) = 0;
  // compute() of a whole batch, whose gradient leaves through `flow` as it is ready. What of() gives is not
  // defined after it.
  virtual LossValue compute_through(const at::Tensor& features, const at::Tensor& labels, float share,
                                    GradientFlow& flow) = 0;
  // Lets the gradient that is held leave through `flow`, all at once.
  virtual void give(GradientFlow& flow) = 0;
  // The whole step w <- keep * w - rate * gradient, without ever storing the gradient; returns the loss
  // before it. Null where that cannot be done: then nothing has happened.
  virtual std::optional<float> descend(const at::Tensor& features, const at::Tensor& labels,
                                       PlainDescent step) {
    static_cast<void>(features), static_cast<void>(labels), static_cast<void>(step);
    return std::nullopt;
  }
};

// Takes the gradient from a parameter, and makes it dense if it is sparse. It may be undefined.
at::Tensor take_gradient(const at::Tensor& parameter);

// Gradients::give() for a gradient on the host.
void give_whole(Gradients& gradients, Model& model, GradientFlow& flow);

// The fastest way in this place. On a GPU it works while the workspace is open.
std::unique_ptr<Gradients> make_gradients(Workspace& workspace);
// The fastest way for this model on the CPU.
std::unique_ptr<Gradients> make_gradients(Model& model);
// Without autograd, for a model that is a plain stack; null for any other.
std::unique_ptr<Gradients> make_stack_gradients(Model& model);
// By autograd, for any model.
std::unique_ptr<Gradients> make_autograd_gradients(Model& model);

}  // namespace gossamer
