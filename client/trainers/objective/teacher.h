#pragma once

#include <ATen/core/Tensor.h>

#include <memory>
#include <optional>
#include <string>

#include "core/options.h"
#include "gpu/libtorch/gpu_model.h"
#include "models/files/model_description.h"
#include "models/model.h"

namespace gossamer {

// The model of distillation.teacher, which predicts for a student's batches. Not thread-safe.
class Teacher {
 public:
  // `shape` describes the student's examples. Throws FileError, and ConfigError if the teacher does not fit.
  Teacher(const Options& options, const ExampleShape& shape);

  // Declares how the following batches are prepared, which may differ from the teacher's own preparation.
  void set_batch_preparation(const Preparation& preparation);
  // Returns the teacher's logits, [labels, classes]. Features on a GPU bring the teacher there, until
  // free_gpu().
  at::Tensor logits(const at::Tensor& features);
  void free_gpu() noexcept { on_gpu_.reset(); }

  // Returns a checksum of the teacher's weights, code and feature scale.
  std::string checksum() const;
  // Returns the teacher's description; a TorchScript module may have none.
  const std::optional<ModelDescription>& description() const noexcept { return description_; }

 private:
  ExampleShape shape_;
  std::optional<ModelDescription> description_;
  std::string module_file_;  // empty for a built-in model
  std::unique_ptr<Model> model_;
  std::optional<GpuModel> on_gpu_;
  at::Tensor factor_, shift_;  // map the student's features to the teacher's; undefined if equal
};

// Throws ConfigError unless the teacher was trained on the student's columns, in order, and its classes.
void check_teacher_data(const Options& options, const ModelDescription& teacher, const ExampleShape& student);

}  // namespace gossamer
