#pragma once

#include <ATen/core/Tensor.h>

#include <optional>

#include "client/trainers/gradients/gradient_flow.h"
#include "models/model.h"

namespace gossamer {

// Runs backward passes that send each gradient to a GradientFlow as soon as it and those of all later
// parameters are complete. The parts and their order are those of give_whole().
class EarlyGradients {
 public:
  explicit EarlyGradients(Model& model) : model_(model) {}

  // Sends the gradients of `loss`, and clears them. Throws RunError if one changes after it was sent.
  void backward(const at::Tensor& loss, GradientFlow& flow);

 private:
  void send_gradient(std::size_t parameter, GradientFlow& flow);

  Model& model_;
  // Whether autograd accumulates each gradient once, which a reentrant checkpoint breaks. The first pass
  // sends nothing early, and finds out.
  std::optional<bool> accumulates_once_;
};

}  // namespace gossamer
