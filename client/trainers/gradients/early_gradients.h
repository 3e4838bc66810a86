#pragma once

#include <ATen/core/Tensor.h>

#include <functional>
#include <optional>

#include "client/trainers/gradients/gradient_flow.h"
#include "models/model.h"

namespace gossamer {

// Runs backward passes that send each gradient as soon as it and those of all later parameters are complete,
// if the flow overlaps. Their order is that of give_whole().
class EarlyGradients {
 public:
  explicit EarlyGradients(Model& model) : model_(model) {}

  // Takes a parameter's gradient, which may be undefined. An early one comes within GradientFlow::overlap(),
  // and from a GPU on autograd's thread.
  using Send = std::function<void(std::size_t parameter, const at::Tensor& gradient, bool is_early)>;
  // Sends the gradients of `loss`, and clears them. Throws RunError if one changes after it was sent.
  void backward(const at::Tensor& loss, GradientFlow& flow, const Send& send);

 private:
  Model& model_;
  // Whether autograd accumulates each gradient once, which a reentrant checkpoint breaks. The first pass
  // sends nothing early, and finds out.
  std::optional<bool> accumulates_once_;
};

}  // namespace gossamer
