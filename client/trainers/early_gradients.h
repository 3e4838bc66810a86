#pragma once

#include <ATen/core/Tensor.h>

#include <optional>

#include "client/trainers/gradient_flow.h"
#include "core/model.h"

namespace gossamer {

// Backward passes that give each gradient to a flow as soon as it and those of all later parameters are
// complete. The parts and their order are those of give_whole().
class EarlyGradients {
 public:
  explicit EarlyGradients(Model& model) : model_(model) {}

  // Leaves the parameters without gradients. Throws RunError if a gradient changes after it has left.
  void backward(const at::Tensor& loss, GradientFlow& flow);

 private:
  void give(std::size_t parameter, GradientFlow& flow);

  Model& model_;
  // The first pass gives nothing early, and finds out. A reentrant checkpoint accumulates in passes of its
  // own.
  std::optional<bool> accumulates_once_;
};

}  // namespace gossamer
