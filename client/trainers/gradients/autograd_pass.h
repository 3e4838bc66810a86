#pragma once

#include <ATen/core/Tensor.h>

#include "gpu/precision.h"
#include "models/model.h"

namespace gossamer {

// The forward pass of training under autograd, wherever the model lies.
class AutogradPass {
 public:
  struct Losses {
    at::Tensor reported, minimised;
  };
  AutogradPass(Model& model, Precision precision) : model_(model), precision_(precision) {}

  // See Gradients::compute() and Gradients::learn_from().
  Losses forward(const at::Tensor& features, const at::Tensor& labels, float share, bool add);
  void learn_from(at::Tensor probabilities, float weight);

 private:
  Model& model_;
  Precision precision_;
  at::Tensor probabilities_;
  float weight_ = 0;
};

}  // namespace gossamer
