#pragma once

#include <c10/core/Device.h>

#include <cstdint>
#include <string>

#include "core/options.h"
#include "datasets/dataset.h"
#include "gpu/precision.h"
#include "models/model.h"

namespace gossamer {

// A forward and backward pass on synthetic examples, on run.device. It leaves the model's values alone, and
// its outcome reveals nothing about a client's data.
class TrialStep {
 public:
  // `model` must outlive this object. Throws like device_of().
  TrialStep(const Options& options, Model& model, ExampleShape shape);

  // Both methods throw machine faults, and ConfigError for a module that runs on the CPU but not on the GPU.
  // They ignore other failures, since a module may need real examples.
  void try_gpu() const;  // tries two examples, and sets set_strict_determinism(); no-op on the CPU
  void try_full_batch() const;

 private:
  bool runs_on_cpu() const;
  void try_batch_size(std::int64_t examples) const;
  void pass(const at::Tensor& features, const at::Tensor& labels, Precision precision) const;
  void pass_on_cpu(const at::Tensor& features, const at::Tensor& labels) const;
  void pass_on_gpu(const at::Tensor& features, const at::Tensor& labels) const;
  // Runs the pass, and returns why it failed; empty if it succeeds.
  std::string failure_on_device(at::Device device, std::int64_t examples) const;

  Model& model_;
  ExampleShape shape_;
  at::Device device_;
  Precision precision_;
  std::int64_t batch_size_;
};

}  // namespace gossamer
