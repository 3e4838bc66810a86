#pragma once

#include <ATen/core/Tensor.h>

#include <memory>
#include <optional>
#include <string>

#include "client/models/files/model_description.h"
#include "core/model.h"
#include "core/options.h"

namespace gossamer {

// The model of distillation.teacher, which predicts for a student's batches. Not thread-safe.
class Teacher {
 public:
  // `shape`: of the student's examples. Throws FileError, and ConfigError if the teacher does not fit them.
  Teacher(const Options& options, const ExampleShape& shape);

  // The batches that follow are prepared like this, which need not be the teacher's way.
  void expect(const Preparation& preparation);
  // One logit per class, [labels, classes].
  at::Tensor logits(const at::Tensor& features);

  // Covers its weights, its code and its scale.
  std::string checksum() const;
  // Not set for a TorchScript module without one.
  const std::optional<ModelDescription>& description() const noexcept { return description_; }

 private:
  ExampleShape shape_;
  std::optional<ModelDescription> description_;
  std::string module_file_;  // empty for a built-in model
  std::unique_ptr<Model> model_;
  at::Tensor factor_, shift_;  // from the student's features to its own; undefined if they are the same
};

// Throws ConfigError unless the teacher has learned from these columns, in this order, and for these classes.
void check_teacher_data(const Options& options, const ModelDescription& teacher, const ExampleShape& student);

}  // namespace gossamer
