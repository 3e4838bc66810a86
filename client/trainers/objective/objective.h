#pragma once

#include <ATen/core/Tensor.h>

#include <memory>

#include "client/trainers/objective/teacher.h"
#include "core/model.h"
#include "core/options.h"

namespace gossamer {

// The loss of training if it has a teacher (Hinton, Vinyals, Dean: "Distilling the knowledge in a neural
// network", 2015), or is aware of 8 bits. It belongs to one replica.
class Objective {
 public:
  Objective(const Options& options, ExampleShape shape);

  // Before a client's training. Reads the teacher the first time, so that a server never holds it.
  void begin(const FederatedData& data, ClientId client);
  // In place of the model's functions of these names.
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

// Gives the model its objective and the ranges of 8 bits, if the configuration has them.
void set_up_objective(const Options& options, const ExampleShape& shape, Model& model);

// T^2 times the mean Kullback-Leibler divergence of the student's from the teacher's softmax of logits / T.
at::Tensor distillation_loss(const at::Tensor& student, const at::Tensor& teacher, double temperature);

}  // namespace gossamer
