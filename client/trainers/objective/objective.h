#pragma once

#include <ATen/core/Tensor.h>

#include <memory>

#include "client/trainers/objective/teacher.h"
#include "core/options.h"
#include "models/model.h"

namespace gossamer {

// The training loss under distillation (Hinton, Vinyals, Dean: "Distilling the knowledge in a neural
// network", 2015) or 8-bit quantization-aware training. Each replica has its own.
class Objective {
 public:
  Objective(const Options& options, ExampleShape shape);

  // Prepares for a client's training. Loads the teacher on first use, so that a server never holds it.
  void begin(const FederatedData& data, ClientId client);
  void free_gpu() noexcept {
    if (teacher_) teacher_->free_gpu();
  }
  // Replace Model::forward() and Model::loss() in training.
  at::Tensor forward(Model& model, const at::Tensor& features) const;
  at::Tensor loss(Model& model, const at::Tensor& features, const at::Tensor& logits,
                  const at::Tensor& labels);

 private:
  Options options_;
  ExampleShape shape_;
  bool is_rounded_;
  double temperature_, weight_;
  std::unique_ptr<Teacher> teacher_;
};

// Attaches the Objective and the 8-bit range tensors to the model, if the configuration asks for them.
void set_up_objective(const Options& options, const ExampleShape& shape, Model& model);

// Returns T^2 times the mean KL divergence of the student's from the teacher's softmax of logits / T.
at::Tensor distillation_loss(const at::Tensor& student, const at::Tensor& teacher, double temperature);

}  // namespace gossamer
